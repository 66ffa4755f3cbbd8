//! Reads the manifests of a plain directory.

use kogge_git::{RenderedObject, UNPACKING, path::join};
use kogge_model::{
    glob::Syntax,
    object,
    yaml::{Memory, Reading},
};

use crate::{
    build::Part,
    error::Error,
    files::Files,
    manifests::{self, invalid},
    settings::Directory,
};

/// A file with this text is not read.
const SKIP: &str = "+argocd:skip-file-rendering";
/// A YAML file with all these words is a manifest, so its faults are errors.
const WORDS: [&str; 3] = ["apiVersion:", "kind:", "metadata:"];
/// The bytes of all files that a directory may have.
const LARGEST: usize = 64 << 20;
/// The bytes from which on a reader waits for its turn, since it needs much memory.
const LARGE: usize = 256 << 10;

pub(crate) fn render(part: &Part<'_>, settings: &Directory) -> Result<Vec<RenderedObject>, Error> {
    let Files::Tree(tree) = &part.files else {
        return Err(Error::Invalid(format!("{} has both chart and directory", part.field)));
    };
    let mut paths = tree.paths(settings.recurse)?;
    paths.retain(|it| is_selected(settings, it));
    // The last of two equal objects wins.
    paths.sort_by(|a, b| a.split('/').cmp(b.split('/')));
    let mut objects = Vec::new();
    let mut size = 0;
    let mut memory = Memory::default();
    let mut permit = None;
    for path in paths {
        let file = join(tree.path(), &path);
        let Some(content) = tree.file(&file)? else { continue };
        size += content.len();
        if size > LARGEST {
            let reason = format!("all files together are larger than {} MiB", LARGEST >> 20);
            return Err(invalid(&file, 0, reason));
        } else if size > LARGE {
            permit.get_or_insert_with(|| UNPACKING.acquire(&part.build.options.owner));
        }
        for it in read(&file, &content)? {
            memory.add(&it.value).map_err(|reason| invalid(&file, it.line, reason))?;
            objects.push(it);
        }
    }
    Ok(objects)
}

fn extension(path: &str) -> &str {
    path.rsplit_once('.').map_or("", |(_, extension)| extension)
}

fn is_selected(settings: &Directory, path: &str) -> bool {
    let Directory { include, exclude, disable_extension_filter, .. } = settings;
    (*disable_extension_filter || ["yaml", "yml", "json", "jsonnet"].contains(&extension(path)))
        && (exclude.is_empty() || !Syntax::Argo.matches(exclude, path))
        && (include.is_empty() || Syntax::Argo.matches(include, path))
}

/// Whether a file only stands for one in Git LFS.
fn is_pointer(text: &str) -> bool {
    text.lines().map(|it| it.split(' ').next().unwrap_or_default()).eq(["version", "oid", "size"])
}

fn read(file: &str, content: &[u8]) -> Result<Vec<RenderedObject>, Error> {
    let text = manifests::text(file, content).ok();
    let text = text.unwrap_or_else(|| String::from_utf8_lossy(content).into_owned());
    if text.contains(SKIP) {
        return Ok(Vec::new());
    } else if extension(file) == "jsonnet" {
        return Err(Error::needs_program(file, "Jsonnet"));
    } else if is_pointer(&text) {
        return Err(invalid(file, 0, "its content is in Git LFS, which is not supported"));
    }
    let documents = manifests::documents(file, &text, Reading::Helm);
    let first = documents.as_ref().ok().and_then(|it| it.first());
    let kind = first.map_or("", |it| object::text(&it.value, "/kind"));
    if kind.is_empty() && extension(file) != "json" && !WORDS.iter().all(|it| text.contains(it)) {
        return Ok(Vec::new());
    }
    if first.is_some_and(|it| object::group(&it.value) == "kustomize.config.k8s.io") {
        let reason = "it is for kustomize, but the source is a plain directory; remove the field \
                      directory from the source, or add the file to directory.exclude";
        return Err(invalid(file, 0, reason));
    }
    manifests::objects(file, documents?)
}
