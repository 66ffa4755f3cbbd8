//! The upgrade plan, with the same text as `kogge upgrade plan`.

use kogge_checks::{
    upgrade::{self, ClusterPlan, Level, Obstacle, Options, Plan, Step, Wave},
    versions::{Minor, Tables},
};
use kogge_model::command;
use maud::{Markup, html};

use crate::{
    data::Visit,
    problem::{Problem, Result},
    rows::Tone,
    ui::{Page, Paged, Section, form, parts, surveyed},
};

pub async fn page(visit: &Visit) -> Result<Page> {
    let to = Some(visit.param("to")).filter(|it| !it.is_empty()).map(str::parse::<Minor>);
    let survey = visit.survey("upgrade", |source, now| async move {
        let observed = kogge_survey::versions::observe(&source, Vec::new(), Tables::default(), now);
        observed.await.map_err(|it| Problem::unavailable(kogge_model::chain(&it)))
    });
    let survey = survey.await?;
    let to = to.transpose();
    let body = html! {
        (form::filter(visit, &[], form::text(visit, "to", "Version, such as 1.38")))
        @match &to {
            Err(error) => { (parts::notice(Tone::Warn, error.to_string())) }
            Ok(to) => {
                (surveyed::body(visit, &survey, |it| {
                    show(visit, &upgrade::decide(it, &Options { to: *to, ..Options::default() }))
                }))
            }
        }
    };
    let flag = to.ok().flatten().map(|it| command!(" --to {}", it.to_string())).unwrap_or_default();
    let page = Page::of_section(
        Section::UPGRADE,
        command!("kogge upgrade plan{}", flag).to_string(),
        body,
    );
    Ok(surveyed::page(visit, &survey, page))
}

fn show(visit: &Visit, plan: &Plan) -> Markup {
    let worst = [Level::Blocker, Level::Warning, Level::NotAssessable];
    let worst = worst.into_iter().find(|it| plan.count(*it) > 0);
    let mut clusters: Vec<_> = plan.clusters.iter().collect();
    clusters.sort_by_key(|it| (it.count(Level::Blocker) == 0, it.steps.is_empty()));
    let clusters = Paged::of(&visit.params, "clusters", &clusters, 10);
    let waves: Vec<_> = (1..).zip(&plan.waves).collect();
    let waves = Paged::of(&visit.params, "waves", &waves, 10);
    let cluster_list = html! { @for it in clusters.items { (cluster(it)) } };
    let wave_list = html! { @for (number, it) in waves.items { (wave(*number, it)) } };
    let obstacles = html! { div.entry { @for it in &plan.obstacles { (obstacle(it)) } } };
    html! {
        (parts::notice(worst.map_or(Tone::Good, tone), plan.summary()))
        @for it in &plan.warnings { (parts::notice(Tone::Warn, it)) }
        @if !plan.obstacles.is_empty() { (parts::card("The whole fleet", "", obstacles)) }
        @if !plan.clusters.is_empty() { (parts::card("Clusters", &clusters, cluster_list)) }
        @if !plan.waves.is_empty() { (parts::card("Waves", &waves, wave_list)) }
    }
}

fn cluster(plan: &ClusterPlan) -> Markup {
    html! {
        article.entry {
            h3 { (plan.title()) }
            p.facts { @for it in &plan.reasons { span { (it) } } }
            @if !plan.steps.is_empty() {
                ol.steps { @for it in &plan.steps { li { (step(it)) } } }
            }
        }
    }
}

fn step(step: &Step) -> Markup {
    let (shown, others) = step.first_obstacles(upgrade::SHOWN);
    html! {
        p { (step.title()) }
        @for it in shown { (obstacle(it)) }
        @if let Some(it) = others { p.muted { (it) } }
        details {
            summary { "Gate before the next step" }
            (commands(&step.gate))
        }
    }
}

fn obstacle(obstacle: &Obstacle) -> Markup {
    html! {
        div.obstacle.(tone(obstacle.level).class()) {
            p { (parts::status(tone(obstacle.level), obstacle.label())) " " (obstacle.message) }
            p.muted { (obstacle.advice) }
            (commands(obstacle.show.as_slice()))
        }
    }
}

fn wave(number: usize, wave: &Wave) -> Markup {
    html! {
        article.entry {
            h3 { (wave.title(number)) }
            @for it in &wave.reasons { p.muted { (it) } }
            dl {
                @for (label, lines) in [("Before", &wave.before), ("After", &wave.after)] {
                    @if !lines.is_empty() {
                        dt { (label) }
                        dd { (commands(lines)) }
                    }
                }
            }
        }
    }
}

fn commands(lines: &[String]) -> Markup {
    html! { @for it in lines { (parts::command(it)) } }
}

fn tone(level: Level) -> Tone {
    match level {
        Level::Blocker => Tone::Bad,
        Level::Warning => Tone::Warn,
        Level::NotAssessable => Tone::Idle,
    }
}
