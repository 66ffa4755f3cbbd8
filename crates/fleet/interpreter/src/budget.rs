//! The limits of one call: time, instructions, memory and depth.

use std::{
    cell::Cell,
    rc::Rc,
    time::{Duration, Instant},
};

use kogge_model::text;
use mlua::{Error, Function, HookTriggers, Lua, MultiValue, Table, VmState};

pub(crate) const MAX_MEMORY: usize = 32 << 20;

/// The limit that ends most endless loops. It gives the same result on a busy machine.
const MAX_INSTRUCTIONS: u32 = 5_000_000;

/// The limit for few instructions that each copy much. Karmada has the same.
const MAX_TIME: Duration = Duration::from_secs(1);

/// The instructions between two checks of the limits.
const STEP: u32 = 100;

/// The longest error, in characters.
const MAX_MESSAGE: usize = 300;

/// The limit for functions in C that call each other through Lua. Each takes much of the thread's stack.
const MAX_DEPTH: u32 = 16;

const MAX_RESULTS: usize = 250;

/// Returns the results of a function as one table. mlua needs a free slot behind them, which a long
/// list does not leave.
const PACK: &str = "local select = select local function pack(...) return {...}, select('#', ...) end \
                    return function(it, ...) return pack(it(...)) end";

/// The work of one call so far.
pub(crate) struct Budget {
    start: Instant,
    instructions: Cell<u32>,
    depth: Cell<u32>,
    pack: Function,
}

impl Budget {
    pub fn new(lua: &Lua) -> mlua::Result<Self> {
        #[expect(clippy::disallowed_methods, reason = "the limit is on real time, also in tests")]
        let start = Instant::now();
        let pack = lua.load(PACK).set_name("=pack").call(())?;
        Ok(Self { start, instructions: Cell::new(0), depth: Cell::new(0), pack })
    }

    /// Applies the limits to all further code of a state.
    pub fn enforce(self: Rc<Self>, lua: &Lua) -> mlua::Result<()> {
        lua.set_memory_limit(MAX_MEMORY)?;
        lua.set_hook(HookTriggers::new().every_nth_instruction(STEP), move |_, _| {
            self.instructions.set(self.instructions.get().saturating_add(STEP));
            self.check().map(|()| VmState::Continue)
        })
    }

    /// Calls a function of Lua. No other code may do so.
    pub fn call(&self, function: &Function, arguments: MultiValue) -> mlua::Result<MultiValue> {
        if self.depth.get() >= MAX_DEPTH {
            return Err(Error::runtime("stack overflow"));
        }
        self.depth.set(self.depth.get() + 1);
        let packed = self.pack.call::<(Table, usize)>((function, arguments));
        self.depth.set(self.depth.get() - 1);
        let (results, count) = packed?;
        if count > MAX_RESULTS {
            return Err(Error::runtime(format!("a function has more than {MAX_RESULTS} results")));
        }
        (1..=count).map(|it| results.raw_get::<mlua::Value>(it)).collect()
    }

    pub fn check(&self) -> mlua::Result<()> {
        if self.instructions.get() > MAX_INSTRUCTIONS {
            Err(Error::runtime(format!("it ran more than {MAX_INSTRUCTIONS} instructions")))
        } else if self.start.elapsed() > MAX_TIME {
            Err(Error::runtime(format!("it ran longer than {} s", MAX_TIME.as_secs())))
        } else {
            Ok(())
        }
    }
}

/// Returns the cause of an error, without the stack.
pub(crate) fn describe(error: &Error) -> String {
    let message = match error {
        Error::CallbackError { cause, .. } => return describe(cause),
        Error::MemoryError(_) => format!("it needs more than {} MiB", MAX_MEMORY >> 20),
        Error::RuntimeError(message) | Error::SyntaxError { message, .. } => message.clone(),
        other => other.to_string(),
    };
    let first = message.lines().next().unwrap_or_default().trim_start_matches("pack:1: ");
    let first = first.replacen("line:", "line ", 1);
    text::cut(&first, MAX_MESSAGE, " ...")
}
