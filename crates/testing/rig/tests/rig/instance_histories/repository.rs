//! The content of the repository, in Flux's usual layout.
//!
//! The directory `cluster` has a source and a Kustomization for each of the [`DIRECTORIES`]. Each of
//! the directories `v1` and `v2` is a version of one add-on.

use kogge_rig::{
    Repository,
    instances::{claim, config_map, kustomization, namespace},
};

pub const DIRECTORIES: [&str; 2] = ["left", "right"];
pub const TRACKS: [&str; 2] = ["v1", "v2"];
/// The files that move between the directories.
pub const FILES: [&str; 3] = ["data", "settings", "namespace"];

#[derive(Default)]
pub struct Content {
    /// The value of the ConfigMap `settings`.
    pub version: usize,
    /// For each directory, the number in the name of its Kustomization.
    pub names: [usize; 2],
    /// For each file, the index of its directory.
    pub places: [usize; 3],
    pub has_extra: bool,
    /// The Namespace has left Git, although its objects have not.
    pub lacks_namespace: bool,
}

impl Content {
    /// Returns the text of each path.
    fn files(&self, repository: &Repository) -> Vec<(String, String)> {
        let mut files = Vec::new();
        let mut owners = repository.source("kogge-system", "apps", "10s");
        for (at, directory) in DIRECTORIES.into_iter().enumerate() {
            let name = format!("{directory}-{}", self.names[at]);
            owners += &kustomization(&name, "apps", directory, "");
            // An empty render deletes nothing, and so would hide a fault.
            let mut objects = config_map("default", directory, 0);
            for (file, _) in FILES.into_iter().zip(self.places).filter(|it| it.1 == at) {
                objects += &match file {
                    "data" => claim("shop", "data"),
                    "settings" => config_map("shop", "settings", self.version),
                    _ if self.lacks_namespace => String::new(),
                    _ => namespace("shop"),
                };
            }
            if self.has_extra && at == 0 {
                objects += &config_map("default", "extra", 0);
            }
            files.push((format!("{directory}/all.yaml"), objects));
        }
        files.push(("cluster/all.yaml".to_owned(), owners));
        for track in TRACKS {
            let objects = claim("default", "cache") + &config_map("default", "track", track);
            files.push((format!("{track}/all.yaml"), objects));
        }
        files
    }

    pub fn commit(&self, repository: &Repository) {
        repository.commit(&self.files(repository));
    }
}
