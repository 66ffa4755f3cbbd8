//! The replicas of a hub and their etcd, from the leader's metrics.

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Replicas {
    pub leader: String,
    /// The address of each follower, and its lag in seconds.
    pub followers: Vec<(String, f64)>,
    /// The followers that cannot connect to the leader.
    pub cut_off: Vec<String>,
    /// `None` if etcd has not answered the leader's last question.
    pub etcd_bytes: Option<f64>,
    pub etcd_quota_bytes: Option<f64>,
    pub alarms: Vec<String>,
    pub compaction_fails: bool,
    /// `None` for a hub that does not report it.
    pub etcd_uses_tls: Option<bool>,
}

impl Replicas {
    /// `None` for a hub with the embedded store.
    pub fn of(metrics: &str) -> Option<Self> {
        let single = |name| series(metrics, name).next().map(|(_, value)| value);
        let (leader, _) = series(metrics, "kogge_replica_leader").next()?;
        Some(Self {
            followers: series(metrics, "kogge_replica_lag_seconds")
                .filter(|(name, _)| *name != leader)
                .collect(),
            leader,
            cut_off: series(metrics, "kogge_replica_reaches_leader")
                .filter(|(_, reaches)| *reaches < 1.0)
                .map(|(name, _)| name)
                .collect(),
            etcd_uses_tls: single("kogge_etcd_tls").map(|it| it > 0.0),
            compaction_fails: single("kogge_etcd_compaction_failing").is_some_and(|it| it > 0.0),
            etcd_bytes: single("kogge_etcd_size_bytes"),
            etcd_quota_bytes: single("kogge_etcd_quota_bytes"),
            alarms: series(metrics, "kogge_etcd_alarm")
                .filter(|(_, raised)| *raised > 0.0)
                .map(|(name, _)| name)
                .collect(),
        })
    }
}

/// Returns the value of the first label and the sample of each series with this name.
fn series<'a>(metrics: &'a str, name: &'a str) -> impl Iterator<Item = (String, f64)> + 'a {
    metrics.lines().filter_map(move |line| {
        let (labels, value) = line.strip_prefix(name)?.rsplit_once(' ')?;
        Some((labels.split('"').nth(1).unwrap_or_default().to_owned(), value.parse().ok()?))
    })
}
