//! The command line of Helm for a job. A user's text is never an argument of its own before `--`.

use kogge_api::flux;
use kogge_model::duration;

use super::{Job, post_render};
use crate::{
    Action, Target, Withheld,
    stored::{INPUTS, WITHHELD},
    timeout,
};

/// Files in Helm's working directory.
pub(super) const CHART: &str = "./chart.tgz";
pub(super) const VALUES: &str = "values.yaml";

const DEFAULT_MAX_HISTORY: i64 = 5;

struct Line<'a> {
    job: &'a Job,
    withheld: &'a Withheld,
    words: Vec<String>,
}

/// `withheld` has the APIs that the chart names and will not see.
pub(super) fn arguments(job: &Job, withheld: &Withheld) -> Vec<String> {
    let spec = &job.release.spec;
    let target = Target::present(&job.release);
    let mut line = Line { job, withheld, words: Vec::new() };
    let (command, last) = match job.action {
        Action::Install => ("install", Some(line.install(&spec.install))),
        Action::Upgrade => ("upgrade", Some(line.upgrade(&spec.upgrade))),
        Action::Rollback(version) => {
            line.update(&spec.rollback);
            ("rollback", Some(version.to_string()))
        }
        Action::Test => {
            line.test(&spec.test);
            ("test", None)
        }
        _ => {
            line.uninstall(&spec.uninstall);
            ("uninstall", None)
        }
    };
    line.value("namespace", &target.namespace);
    line.value("timeout", &duration::format_millis(timeout(&job.release, job.action)));
    let names = ["--".to_owned(), target.name].into_iter().chain(last);
    [command.to_owned()].into_iter().chain(line.words).chain(names).collect()
}

impl Line<'_> {
    fn flag(&mut self, name: &str, is_set: bool) {
        self.words.extend(is_set.then(|| format!("--{name}")));
    }

    fn value(&mut self, name: &str, value: &str) {
        self.words.push(format!("--{name}={value}"));
    }

    /// Returns the chart.
    fn install(&mut self, options: &flux::Action) -> String {
        let has_target = !self.job.release.spec.target_namespace.is_empty();
        self.apply(options, true);
        self.flag("replace", options.replace);
        self.flag("create-namespace", options.create_namespace && has_target);
        self.render(options)
    }

    /// Returns the chart.
    fn upgrade(&mut self, options: &flux::Action) -> String {
        self.update(options);
        self.flag(if options.preserve_values { "reuse-values" } else { "reset-values" }, true);
        self.render(options)
    }

    fn render(&mut self, options: &flux::Action) -> String {
        self.value("values", VALUES);
        self.value("post-renderer", post_render::PLUGIN);
        let mut labels = format!("{INPUTS}={}", self.job.wanted.inputs());
        if !self.withheld.0.is_empty() {
            labels += &format!(",{WITHHELD}={}", self.withheld.digest());
        } else if self.job.action == Action::Upgrade {
            // An upgrade keeps the labels of the last revision, except those with this value.
            labels += &format!(",{WITHHELD}=null");
        }
        self.value("labels", &labels);
        self.flag("skip-crds", true);
        self.flag("take-ownership", !options.disable_take_ownership);
        self.flag("disable-openapi-validation", options.disable_open_api_validation);
        self.flag("skip-schema-validation", options.disable_schema_validation);
        CHART.to_owned()
    }

    /// The options of an upgrade and a rollback.
    fn update(&mut self, options: &flux::Action) {
        let is_on_server = self.apply(options, self.job.was_applied_on_server);
        let history = self.job.release.spec.max_history.unwrap_or(DEFAULT_MAX_HISTORY);
        self.value("history-max", &history.to_string());
        self.flag("force-replace", options.force && !is_on_server);
        self.flag("cleanup-on-fail", options.cleanup_on_fail);
    }

    /// Returns whether objects are applied on the server.
    fn apply(&mut self, options: &flux::Action, default: bool) -> bool {
        let is_on_server = options.applies_on_server().unwrap_or(default);
        self.value("server-side", &is_on_server.to_string());
        self.flag("force-conflicts", is_on_server);
        let waits = self.wait(options);
        self.flag("wait-for-jobs", waits && !options.disable_wait_for_jobs);
        is_on_server
    }

    /// Returns whether Helm waits for the objects.
    fn wait(&mut self, options: &flux::Action) -> bool {
        let waits = !options.disable_wait && !self.job.is_recovering;
        self.value("wait", if waits { "watcher" } else { "hookOnly" });
        self.flag("no-hooks", options.disable_hooks || self.job.is_recovering);
        waits
    }

    fn uninstall(&mut self, options: &flux::Action) {
        self.wait(options);
        self.flag("keep-history", options.keep_history);
        if !options.deletion_propagation.is_empty() {
            self.value("cascade", &options.deletion_propagation);
        }
    }

    fn test(&mut self, options: &flux::Test) {
        for it in &options.filters {
            // Helm reads the value as a line of CSV.
            let not = if it.exclude { "!" } else { "" };
            let name = it.name.replace('"', "\"\"");
            self.value("filter", &format!("\"{not}name={name}\""));
        }
    }
}
