//! Checks that the committed times of the tests which every run of CI has fit into their budgets.

use super::{Files, Finding};
use crate::test::{
    Group, minutes,
    times::{PATH, Times},
};

pub fn check(files: &Files, findings: &mut Vec<Finding>) {
    let Some(text) = files.get(PATH) else {
        return findings.push(Finding::Fault(format!("{PATH} is missing")));
    };
    let times = match Times::parse(text) {
        Ok(times) => times,
        Err(error) => return findings.push(Finding::Fault(format!("{error:#}"))),
    };
    for (group, budget) in Group::BUDGETS {
        let total = times.total(group);
        if total > budget {
            findings.push(Finding::Fault(format!(
                "{PATH}: {group} takes {}, and its budget is {}; make a test cheaper, or move one \
                 to the slice in tests/tiers.txt",
                minutes(total),
                minutes(budget),
            )));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults(times: &str) -> Vec<Finding> {
        let mut findings = Vec::new();
        check(&[(PATH.to_owned(), times.to_owned())].into(), &mut findings);
        findings
    }

    #[test]
    fn tier_1_and_the_fixed_set_each_have_six_minutes() {
        let full = "0 720 unit/model *\n360 0 real main_job::a\n9999 9999 kube other::a\n";
        assert_eq!(faults(full), []);
        for (row, start) in [
            ("0 2 rig new::a", "tier 1 takes 6:01 min"),
            ("361 0 real main_job::b", "the fixed set takes 6:01 min"),
        ] {
            let found = faults(&format!("{full}{row}"));
            assert!(matches!(&found[..], [Finding::Fault(it)] if it.contains(start)), "{found:?}");
        }
    }
}
