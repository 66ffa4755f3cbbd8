//! `kogge kubeconfig`: writes contexts for the fleet and its clusters.

use std::{
    fs,
    io::{self, Read, Write},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use kogge_client::kubeconfig_files::document;
use kogge_model::text::count;
use serde_json::{Value, json};

use crate::{
    kubeconfig::{self, Contexts, Target},
    selection::cluster_names,
};

const LONGEST_TOKEN: u64 = 64 << 10;

/// Write a kubeconfig with a context for the fleet and one for each cluster
///
/// The contexts are named `fleet` and as the clusters. All of them lead through the hub, with the
/// credentials of your current context. Run the command again after clusters have joined or left.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// File to create or to merge into; - for standard output. Its other entries stay
    #[arg(short, long, value_name = "FILE", default_value = "-", value_parser = file)]
    output: PathBuf,
    /// Write this token instead of your own credentials; - for standard input
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Start the names of all contexts with this text, such as prod-
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// Replace other entries of the file that have the same names, or other credentials
    #[arg(long, requires = "output")]
    overwrite: bool,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let token = args.token_file.as_deref().map(read_token).transpose();
    // The error omits the path, since a user may have passed the token itself.
    let token = token.context("could not read --token-file")?;
    let mut access = args.target.access()?;
    let clusters = cluster_names(&access.client().await?).await?;
    access.reload_tokens()?;
    if let Some(token) = token {
        access.user = json!({"token": token});
    }
    let prefix = args.prefix.as_deref().unwrap_or_default();
    let overwrite = args.overwrite;
    let contexts = Contexts { access: &access, clusters: &clusters, prefix, overwrite };
    if args.output == Path::new("-") {
        out.write_all(kogge_model::yaml::to_string(&contexts.merge(json!({}))?).as_bytes())?;
        return Ok(());
    }
    let shown = args.output.display();
    let (path, old) = open(&args.output)?;
    let merged = contexts.merge(old).with_context(|| format!("could not merge into {shown}"))?;
    kubeconfig::write(&path, &merged)?;
    writeln!(
        out,
        "{shown} has contexts for the fleet and its {}",
        count(clusters.len(), "cluster")
    )?;
    Ok(())
}

/// In most commands `-o` is a format. Credentials must not end up in a file of such a name.
fn file(text: &str) -> Result<PathBuf, String> {
    const FORMATS: [&str; 8] =
        ["json", "yaml", "yml", "text", "wide", "name", "jsonpath", "go-template"];
    if FORMATS.contains(&text.split('=').next().unwrap_or_default()) {
        return Err(format!("it names a file, and not a format; for that file, write ./{text}"));
    }
    Ok(text.into())
}

/// Returns the file to replace and its content. A symbolic link stays, and its target is replaced.
fn open(path: &Path) -> anyhow::Result<(PathBuf, Value)> {
    if path.symlink_metadata().is_err_and(|it| it.kind() == io::ErrorKind::NotFound) {
        let dir = path.parent().unwrap_or(Path::new(""));
        fs::create_dir_all(dir).with_context(|| format!("could not create {}", dir.display()))?;
        return Ok((path.to_owned(), json!({})));
    }
    let file = path.canonicalize().with_context(|| format!("could not open {}", path.display()))?;
    ensure!(file.is_file(), "--output {} is not a regular file", path.display());
    Ok((file, document::read(path)?))
}

fn read_token(path: &Path) -> anyhow::Result<String> {
    let source: Box<dyn Read> = if path == Path::new("-") {
        Box::new(io::stdin())
    } else {
        Box::new(fs::File::open(path)?)
    };
    let mut source = source.take(LONGEST_TOKEN);
    let text = crate::text::read(&mut source)?;
    ensure!(source.limit() > 0, "it is too long for a token");
    let token = text.trim();
    ensure!(!token.is_empty(), "it is empty");
    ensure!(
        token.chars().all(|it| it.is_ascii_graphic()),
        "it must hold one token, without spaces"
    );
    Ok(token.to_owned())
}
