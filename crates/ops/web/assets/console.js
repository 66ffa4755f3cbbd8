// Live updates, filters that apply while you type, and the search dialog. Pages work without them.
// The server renders all HTML. This script keeps no data about the fleet.

const TYPING_PAUSE_MS = 150;
const RETRY_MS = 3000;

const $ = (selector, parent = document) => parent.querySelector(selector);

/** Gives `node` the children of `model`. Nodes stay where possible, with their focus and scroll. */
function morph(node, model) {
  const wanted = [...model.childNodes];
  wanted.forEach((next, index) => {
    const present = node.childNodes[index];
    if (!present) node.append(next);
    else if (present.nodeName !== next.nodeName) present.replaceWith(next);
    else if (!present.isEqualNode(next)) update(present, next);
  });
  while (node.childNodes.length > wanted.length) node.lastChild.remove();
}

function update(node, model) {
  if (node.nodeType !== Node.ELEMENT_NODE) {
    node.nodeValue = model.nodeValue;
    return;
  }
  for (const name of node.getAttributeNames()) {
    // The user has opened these details.
    if (name !== "open" && !model.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const { name, value } of model.attributes) {
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }
  if (node.type === "checkbox") node.checked = model.checked;
  morph(node, model);
}

/** The live updates of one URL at a time. */
class Stream {
  #source;
  #timer;

  /** `show` gets each version of the page. `report` gets a state and its reason. */
  constructor(show, report) {
    Object.assign(this, { show, report });
  }

  open(url, delay = 0) {
    this.close();
    this.#timer = setTimeout(() => this.#connect(url), delay);
  }

  close() {
    clearTimeout(this.#timer);
    this.#source?.close();
  }

  #connect(url) {
    this.#source = new EventSource(url);
    const on = (name, handle) => this.#source.addEventListener(name, (it) => handle(it.data));
    on("page", (html) => {
      const template = document.createElement("template");
      template.innerHTML = html;
      this.show(template.content, url);
      this.report("live");
    });
    on("stale", (reason) => this.report("stale", reason));
    on("reload", () => location.reload());
    on("end", () => {
      this.close();
      this.report("");
    });
    on("error", () => {
      this.report("stale", "the console does not answer");
      this.open(url, RETRY_MS);
    });
  }
}

function showState(state, reason) {
  const [dot, banner] = [$("#live"), $("#stale")];
  const isStale = state === "stale";
  if (isStale && banner.hidden) {
    banner.textContent = `No updates since ${new Date().toLocaleTimeString()}: ${reason}`;
  }
  banner.hidden = !isStale;
  dot.hidden = !state;
  dot.textContent = state;
  dot.className = `status ${isStale ? "warn" : "good"}`;
}

function urlOf(form) {
  const url = new URL(form.action);
  url.search = new URLSearchParams([...new FormData(form)].filter(([, value]) => value));
  url.hash = "";
  return url.href;
}

function followPage(main) {
  const stream = new Stream((page, url) => {
    const focused = document.activeElement.href;
    morph(main, page);
    // The focus follows its link when rows move.
    if (focused && document.activeElement.href !== focused) {
      ([...main.querySelectorAll("a")].find((it) => it.href === focused) ?? main).focus({
        preventScroll: true,
      });
    }
    if (url !== location.href.split("#")[0]) history.replaceState(null, "", url);
  }, showState);
  // Browsers allow six connections to a host without HTTP/2, so hidden tabs give theirs back.
  const follow = () =>
    document.hidden ? stream.close() : stream.open(location.href.split("#")[0]);
  if (main.hasAttribute("data-live")) {
    document.addEventListener("visibilitychange", follow);
    follow();
  }
  main.addEventListener("input", ({ target: { form } }) => {
    if (!form?.matches("[data-auto], .editor")) return;
    // A confirmation must not be possible while its preview is outdated.
    $("form.buttons button", main)?.setAttribute("disabled", "");
    if (form.matches("[data-auto]")) stream.open(urlOf(form), TYPING_PAUSE_MS);
  });
  // Paging and sorting keep the scroll position.
  main.addEventListener("click", (event) => {
    const link = event.target.closest(".pager a, th a");
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    stream.open(link.href);
  });
}

function offerSearch(dialog) {
  const [form, input, found] = [$("form", dialog), $("input", dialog), $("#found")];
  let shownUrl;
  const stream = new Stream(
    (page, url) => {
      morph(found, $("#results", page) ?? page);
      shownUrl = url;
    },
    () => {},
  );
  const open = (event) => {
    event.preventDefault();
    dialog.showModal();
    input.select();
    stream.open(urlOf(form));
  };
  $("#search").addEventListener("click", open);
  document.addEventListener(
    "keydown",
    (it) => it.key === "k" && (it.ctrlKey || it.metaKey) && open(it),
  );
  document.addEventListener("visibilitychange", () => dialog.close());
  input.addEventListener("input", () => stream.open(urlOf(form), TYPING_PAUSE_MS));
  dialog.addEventListener("close", () => dialog.open || stream.close());
  dialog.addEventListener("click", (it) => it.target === dialog && dialog.close());
  dialog.addEventListener("keydown", (it) => moveFocus(it, dialog));
  form.addEventListener("submit", (event) => {
    const first = shownUrl === urlOf(form) && $(".result", found);
    if (!first) return;
    event.preventDefault();
    first.click();
  });
}

function moveFocus(event, dialog) {
  // A search field would use the first Escape to clear itself.
  if (event.key === "Escape") dialog.close();
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (!step) return;
  event.preventDefault();
  const stops = [...dialog.querySelectorAll("input, .result")];
  stops.at((stops.indexOf(document.activeElement) + step) % stops.length).focus();
}

document.addEventListener("click", async ({ target }) => {
  if (!target.matches("[data-copy]")) return;
  const command = target.previousElementSibling;
  try {
    await navigator.clipboard.writeText(command.textContent);
    target.textContent = "Copied";
    setTimeout(() => (target.textContent = "Copy"), 1500);
  } catch {
    getSelection().selectAllChildren(command);
  }
});

if ($("#main")) {
  followPage($("#main"));
  offerSearch($("#palette"));
}
