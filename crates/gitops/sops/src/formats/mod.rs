//! The file formats of SOPS. Each is read into a tree and written from it, as SOPS does.

mod dotenv;
mod ini;
mod json;

use std::fmt;

use kogge_goyaml::{Item, Node, Version};

/// The field that holds the content of a binary file.
pub(crate) const BINARY_KEY: &str = "data";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Yaml,
    Json,
    Dotenv,
    Ini,
    /// Any content. The encrypted file is JSON.
    Binary,
}

impl Format {
    /// The format that the name of a file or a key of a Secret selects.
    pub fn of_name(name: &str) -> Self {
        match name.rsplit_once('.').map(|(_, extension)| extension) {
            Some("yaml" | "yml") => Self::Yaml,
            Some("json" | "dockerconfigjson") => Self::Json,
            Some("env") => Self::Dotenv,
            Some("ini") => Self::Ini,
            _ => Self::Binary,
        }
    }

    /// The format of an encrypted file; `None` if the file is not encrypted.
    pub fn of_content(file: &[u8]) -> Option<Self> {
        [Self::Json, Self::Dotenv, Self::Yaml, Self::Ini].into_iter().find(|it| it.marks(file))
    }

    /// Whether a file is encrypted in this format. Flux searches for the same texts.
    pub fn marks(self, file: &[u8]) -> bool {
        let mark = match self {
            Self::Yaml => "mac: ENC[",
            Self::Json | Self::Binary => "\"mac\": \"ENC[",
            Self::Dotenv => "sops_mac=ENC[",
            Self::Ini => "[sops]",
        };
        String::from_utf8_lossy(file).contains(mark)
    }

    /// Reads the documents of a file. Only YAML can have several. The error is the number of a line.
    pub(crate) fn read(self, file: &[u8]) -> Result<Vec<Vec<Item>>, usize> {
        let text = String::from_utf8_lossy(file);
        let text = text.trim_start_matches('\u{feff}');
        match self {
            Self::Dotenv => dotenv::read(text).map(|it| vec![it]),
            Self::Ini => ini::read(text).map(|it| vec![it]),
            Self::Yaml | Self::Json | Self::Binary => read_yaml(text),
        }
    }

    /// Returns `None` if the format cannot represent the documents.
    pub(crate) fn write(self, documents: Vec<Vec<Item>>) -> Option<String> {
        match self {
            Self::Yaml => {
                let write = |items| kogge_goyaml::write(&Node::Map(items), Version::V3);
                Some(documents.into_iter().map(write).collect::<Vec<_>>().join("---\n"))
            }
            Self::Json => json::write(&Node::Map(documents.into_iter().next()?)),
            Self::Dotenv => dotenv::write(documents.first()?),
            Self::Ini => ini::write(&documents.concat()),
            Self::Binary => None,
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Yaml => "YAML",
            Self::Json => "JSON",
            Self::Dotenv => "dotenv",
            Self::Ini => "INI",
            Self::Binary => "binary data",
        })
    }
}

fn read_yaml(text: &str) -> Result<Vec<Vec<Item>>, usize> {
    let items = |document| match document {
        Node::Map(items) => Ok(items),
        Node::Null => Ok(Vec::new()),
        _ => Err(1),
    };
    kogge_goyaml::read(text, Version::V3).map_err(|it| it.line)?.into_iter().map(items).collect()
}

/// A value in a format without types; `None` for a list or a mapping.
fn scalar_text(node: &Node) -> Option<String> {
    match node {
        Node::Null => Some("<nil>".to_owned()),
        Node::Bool(it) => Some(it.to_string()),
        Node::Integer(it) => Some(it.to_string()),
        Node::Float(it) => Some(format!("{it:?}")),
        Node::Text(it) | Node::Time(it) => Some(it.clone()),
        Node::List(_) | Node::Map(_) => None,
    }
}
