//! A plan as text.

use kogge_model::terminal::printable;

use super::plan::{ClusterPlan, Obstacle, Plan};

/// The obstacles of one check that a step shows.
pub const SHOWN: usize = 5;

pub fn text(plan: &Plan) -> String {
    let mut out = Vec::new();
    for it in &plan.clusters {
        cluster(&mut out, it);
    }
    for (number, wave) in (1..).zip(&plan.waves) {
        out.push(wave.title(number));
        out.extend(wave.reasons.iter().map(|it| format!("  {it}")));
        out.extend(wave.before.iter().map(|it| format!("  before: {it}")));
        out.extend(wave.after.iter().map(|it| format!("  after:  {it}")));
        out.push(String::new());
    }
    for it in &plan.obstacles {
        obstacle(&mut out, "", it);
    }
    out.extend(plan.warnings.iter().cloned());
    out.push(plan.summary());
    out.iter().map(|it| printable(it) + "\n").collect()
}

fn cluster(out: &mut Vec<String>, plan: &ClusterPlan) {
    out.push(plan.title());
    out.extend(plan.reasons.iter().map(|it| format!("  {it}")));
    for (number, step) in (1..).zip(&plan.steps) {
        out.push(format!("  {number}. {}", step.title()));
        let (shown, others) = step.first_obstacles(SHOWN);
        for it in shown {
            obstacle(out, "     ", it);
        }
        out.extend(others.map(|it| format!("     {it}")));
        out.extend(step.gate.iter().map(|it| format!("     gate: {it}")));
    }
    out.push(String::new());
}

fn obstacle(out: &mut Vec<String>, indent: &str, obstacle: &Obstacle) {
    out.push(format!("{indent}{}: {}", obstacle.label(), obstacle.message));
    out.push(format!("{indent}  {}", obstacle.advice));
    out.extend(obstacle.show.iter().map(|it| format!("{indent}  show: {it}")));
}
