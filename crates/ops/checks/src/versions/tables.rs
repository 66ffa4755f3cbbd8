//! The two tables that all checks of versions use, and the sentences that come from them.

use jiff::civil::Date;

use super::{Api, Apis, Calendar, Minor};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tables {
    pub calendar: Calendar,
    pub apis: Apis,
}

/// The tables in the binary.
impl Default for Tables {
    fn default() -> Self {
        Self {
            calendar: Calendar::parse(Self::CALENDAR).expect("a test reads the embedded table"),
            apis: Apis::parse(Self::APIS).expect("a test reads the embedded table"),
        }
    }
}

impl Tables {
    pub const CALENDAR: &str = include_str!("tables/calendar.tsv");
    pub const APIS: &str = include_str!("tables/apis.tsv");

    /// Such as `1.25 removes batch/v1beta1 CronJob`. A removal after the calendar's newest release
    /// is labelled as planned.
    pub fn fate(&self, api: &Api, today: Date) -> String {
        let name = format!("{} {}", api.api_version, api.kind);
        let newest = self.calendar.released(today).next();
        match api.removed {
            Some(it) if Some(it) > newest => format!("{it} removes {name} (planned)"),
            Some(it) => format!("{it} removes {name}"),
            None if api.is_alpha() => format!("{name} is alpha, so any version can remove it"),
            None => format!("{name} is deprecated"),
        }
    }

    /// Such as `Use batch/v1, which exists since 1.21.`
    pub fn advice(&self, api: &Api) -> String {
        let successor = self.apis.successor(api);
        let name = successor.map(|it| &it.api_version).or(api.replacement.as_ref());
        match (name, successor.and_then(|it| it.introduced)) {
            (Some(name), Some(since)) => format!("Use {name}, which exists since {since}."),
            (Some(name), None) => format!("Use {name}."),
            (None, _) => "The table of APIs names no replacement.".to_owned(),
        }
    }

    /// Returns a sentence for each table that is too old for `target`, or for today.
    pub fn warnings(&self, target: Option<Minor>, today: Date) -> Vec<String> {
        let newest = self.apis.newest().filter(|it| Some(*it) < target);
        let apis = newest.map(|last| {
            format!(
                "The table of APIs ends at {last}, so later versions may remove more than it \
                 lists. --api-table replaces it."
            )
        });
        self.calendar.age_warning(today).into_iter().chain(apis).collect()
    }
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;
    use crate::versions::Support;

    const TODAY: Date = date(2026, 12, 1);

    #[test]
    fn calendar_does_not_guess() {
        let support = |minor| Tables::default().calendar.support(Minor(minor), TODAY);
        assert_eq!(support(39), Support::Unlisted);
        assert_eq!(support(38), Support::Planned(date(2026, 12, 16)));
        assert_eq!(support(36), Support::Until(date(2027, 6, 28)));
        assert_eq!(support(35), Support::EndsSoon(date(2027, 2, 28)));
        assert_eq!(support(34), Support::Ended(date(2026, 10, 27)));
        assert_eq!(support(12), Support::Ended(date(2020, 8, 4)));
    }

    #[test]
    fn version_without_an_end_does_not_last_forever() {
        let calendar = Calendar::parse("cycle\trelease\teol\n1.37\t2026-08-26").unwrap();
        assert_eq!(calendar.support(Minor(37), TODAY), Support::AtLeast(date(2027, 8, 26)));
        assert!(!calendar.support(Minor(37), date(2027, 6, 1)).lasts());
    }

    #[test]
    fn old_tables_are_reported() {
        let tables = Tables::default();
        assert!(tables.warnings(Some(Minor(38)), TODAY).is_empty());
        insta::assert_snapshot!(tables.warnings(Some(Minor(39)), date(2027, 5, 1)).join("\n"), @r"
        The calendar's newest release is from 2026-12-16, so versions after 1.38 may exist. --calendar replaces it.
        The table of APIs ends at 1.38, so later versions may remove more than it lists. --api-table replaces it.
        ");
    }

    #[test]
    fn advice_skips_replacements_that_are_removed_too() {
        let tables = Tables::default();
        let text = |(version, kind)| {
            let api = tables.apis.find_retired(version, kind).unwrap();
            format!("{}. {}", tables.fate(api, TODAY), tables.advice(api))
        };
        let apis = [
            ("flowcontrol.apiserver.k8s.io/v1beta1", "FlowSchema"),
            ("extensions/v1beta1", "Ingress"),
            ("autoscaling/v2beta2", "HorizontalPodAutoscaler"),
            ("policy/v1beta1", "PodSecurityPolicy"),
            ("resource.k8s.io/v1beta1", "DeviceClass"),
            ("resource.k8s.io/v1alpha3", "DeviceTaintRule"),
        ];
        insta::assert_snapshot!(apis.map(text).join("\n"), @r"
        1.26 removes flowcontrol.apiserver.k8s.io/v1beta1 FlowSchema. Use flowcontrol.apiserver.k8s.io/v1, which exists since 1.29.
        1.22 removes extensions/v1beta1 Ingress. Use networking.k8s.io/v1, which exists since 1.19.
        1.26 removes autoscaling/v2beta2 HorizontalPodAutoscaler. Use autoscaling/v2, which exists since 1.23.
        1.25 removes policy/v1beta1 PodSecurityPolicy. The table of APIs names no replacement.
        1.38 removes resource.k8s.io/v1beta1 DeviceClass (planned). Use resource.k8s.io/v1, which exists since 1.34.
        resource.k8s.io/v1alpha3 DeviceTaintRule is alpha, so any version can remove it. Use resource.k8s.io/v1, which exists since 1.37.
        ");
    }

    #[test]
    fn files_from_windows_are_read() {
        let windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let tables = Tables::default();
        assert_eq!(Calendar::parse(&windows(Tables::CALENDAR)).unwrap(), tables.calendar);
        assert_eq!(Apis::parse(&windows(Tables::APIS)).unwrap(), tables.apis);
    }

    #[test]
    fn errors_name_the_line_and_the_column() {
        let calendar = |rows: &str| {
            Calendar::parse(&format!("# mine\ncycle\trelease\teol\n{rows}")).unwrap_err()
        };
        let apis = |rows: &str| {
            Apis::parse(&format!("group\tversion\tkind\tdeprecated\tremoved\n{rows}")).unwrap_err()
        };
        let errors = [
            Calendar::parse("cycle,release,eol").unwrap_err(),
            calendar(""),
            calendar("1.37\t2026-08-26\tsoon"),
            calendar("1.37"),
            calendar("1.37\t2026-08-26\t2025-01-01"),
            calendar("1.37\t2026-08-26\n1.37\t2026-08-26"),
            calendar("1.37\t2026-08-26\t\tx"),
            apis("batch\tv1\tJob\t40"),
            apis("batch\tv1\tJob\t1.40\t1.39"),
        ];
        insta::assert_snapshot!(errors.map(|it| it.to_string()).join("\n"), @r#"
        line 1: the header has no column cycle; separate the columns with tabs
        the table has no rows
        line 3, column eol: "soon" is not a date, such as 2027-06-28
        line 3, column release: the cell is empty
        line 3, column eol: the date is before the release
        line 4, column cycle: 1.37 has a row already
        line 3: the row has more cells than the header
        line 2, column deprecated: "40" is not a minor version of Kubernetes, such as 1.37
        line 2, column removed: the version is before `introduced` or `deprecated`
        "#);
    }
}
