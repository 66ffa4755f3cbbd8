//! The site's cgroups: one in each hierarchy, below the cgroup of the process that owns the site.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

const MOUNTS: &str = "/sys/fs/cgroup";

/// The weight of a site against other processes: that of four busy ones. By default all its nodes
/// would share the weight of one, and miss their probes beside a compiler.
const CPU_SHARES: &str = "4096";

pub(crate) struct Cgroups {
    /// The controllers of each hierarchy as `/proc/self/cgroup` names them, and the site's folder.
    hierarchies: Vec<(String, PathBuf)>,
}

impl Cgroups {
    /// Creates the cgroups `name`. Writes their paths to `list` first, for the clean-up.
    pub fn create(name: &str, list: &Path) -> anyhow::Result<Self> {
        let own = fs::read_to_string("/proc/self/cgroup")?;
        let hierarchies = own.lines().filter_map(own_folder);
        let hierarchies: Vec<_> = hierarchies.map(|(kind, own)| (kind, own.join(name))).collect();
        let lines = hierarchies.iter().map(|(_, it)| it.display().to_string() + "\n");
        fs::write(list, lines.collect::<String>())?;
        for (controllers, folder) in &hierarchies {
            create(folder)?;
            if is_v2_only() {
                delegate(folder)?;
            } else if controllers.split(',').any(|it| it == "cpu") {
                fs::write(folder.join("cpu.shares"), CPU_SHARES)?;
            }
        }
        Ok(Self { hierarchies })
    }

    /// Creates the cgroups of a node, and returns their paths, one a line.
    pub fn create_child(&self, name: &str) -> anyhow::Result<String> {
        let children = self.hierarchies.iter().map(|(_, it)| it.join(name));
        children.map(|it| create(&it).map(|()| it.display().to_string() + "\n")).collect()
    }

    /// The hierarchies that a node mounts, as words. Empty on a machine with cgroup v2 only.
    pub fn v1_hierarchies(&self) -> String {
        let names = self.hierarchies.iter().map(|(controllers, _)| controllers.as_str());
        names.filter(|it| !it.is_empty()).collect::<Vec<_>>().join(" ")
    }
}

fn is_v2_only() -> bool {
    Path::new(MOUNTS).join("cgroup.controllers").exists()
}

/// The controllers and the folder for a line of `/proc/self/cgroup`, if its hierarchy is mounted.
fn own_folder(line: &str) -> Option<(String, PathBuf)> {
    let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
    let mount = match controllers {
        "" if is_v2_only() => "",
        "" => "unified",
        _ if is_v2_only() => return None,
        named => named.trim_start_matches("name="),
    };
    let folder = Path::new(MOUNTS).join(mount).join(path.trim_start_matches('/'));
    folder.is_dir().then(|| (controllers.to_owned(), folder))
}

fn create(folder: &Path) -> anyhow::Result<()> {
    fs::create_dir(folder).with_context(|| format!("could not create {}", folder.display()))?;
    // A new cpuset of cgroup v1 has no processor, and so accepts no process.
    for file in ["cpuset.cpus", "cpuset.mems"] {
        if !is_v2_only() && folder.join(file).exists() {
            fs::write(folder.join(file), fs::read(folder.join("..").join(file))?)?;
        }
    }
    Ok(())
}

/// Passes the controllers of cgroup v2 on to the nodes.
fn delegate(folder: &Path) -> anyhow::Result<()> {
    let controllers = fs::read_to_string(folder.join("cgroup.controllers"))?;
    ensure!(controllers.contains("memory"), "the cgroup of real nodes has no memory controller");
    let enabled: Vec<_> = controllers.split_whitespace().map(|it| format!("+{it}")).collect();
    Ok(fs::write(folder.join("cgroup.subtree_control"), enabled.join(" "))?)
}
