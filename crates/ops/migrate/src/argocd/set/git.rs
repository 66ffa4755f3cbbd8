//! The Git generator of an ApplicationSet, on a local copy of the repository.

use kogge_argo::set::{
    git::{Checkout, Naming, Pattern},
    template::Style,
};
use serde_json::Value;

use crate::argocd::{fields::Fields, input::Input};

pub fn params(generator: &mut Fields, input: &Input, style: Style) -> Result<Vec<Value>, String> {
    let Some(files) = input.checkout(&generator.text("repoURL")) else {
        return Err(generator.about("repoURL", "add a local copy with --checkout URL=DIR"));
    };
    generator.note("", "is expanded once, from the checkout; import it again for new paths");
    generator.take("revision");
    let prefix = generator.text("pathParamPrefix");
    let naming = Naming { prefix: &prefix, style };
    let pattern = |it: &mut Fields| Pattern { path: it.text("path"), exclude: it.flag("exclude") };
    let read = |path: &str| Ok(files[path].clone().into_bytes());
    let checkout = Checkout::new(files.keys().cloned().collect(), Box::new(read));
    let mut all = checkout.directories(&generator.each("directories", pattern), naming);
    let of_files = checkout.files(&generator.each("files", pattern), naming);
    all.extend(of_files.map_err(|why| generator.about("files", &why))?);
    Ok(all)
}
