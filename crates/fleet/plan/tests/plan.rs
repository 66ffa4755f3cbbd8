//! The text and the Markdown of plans.

use insta::assert_snapshot;
use kogge_model::ObjectKey;
use kogge_plan::{
    Action, Change, Impact, Loss, Move, Plan, Remark, Stranded, compare, markdown, text,
};
use serde_json::{Value, json};

fn key(name: &str) -> ObjectKey {
    ObjectKey::new("", "Pod", "", name)
}

fn changed(name: &str, old: &Value, new: &Value) -> Change {
    Change { fields: compare(old, new), ..Change::new(Action::Change, key(name)) }
}

#[test]
fn fields_show_their_old_and_new_values() {
    let old = json!({"args": ["a"], "env": [{"name": "B", "value": "1"}], "file": "a\nb\nc\n",
        "long": "x".repeat(500) + "1", "order": [{"name": "a"}, {"name": "b"}], "port": 80});
    let new = json!({"args": ["a", "b"], "env": [{"name": "A"}, {"name": "B", "value": "2"}],
        "file": "a\nB\nc\n", "labels": {"a.io/b": "c"}, "long": "x".repeat(500) + "2",
        "order": [{"name": "b"}, {"name": "a"}], "port": "80", "volume": {}});
    let mut plan = Plan::default();
    plan.add_cluster("a", vec![changed("web", &old, &new)]);
    assert_snapshot!(text(&plan).replace(&"x".repeat(40), "x"), @r#"
    a
      ~ change pod/web
          args: ["a"] -> ["a","b"]
          env[A]: (none) -> {"name":"A"}
          env[B].value: "1" -> "2"
          file:
            - b
            + B
          labels[a.io/b]: (none) -> "c"
          long: ...x1" -> ...x2"
          order: [{"name":"a"},{"name":"b"}] -> [{"name":"b"},{"name":"a"}]
          port: 80 -> "80"
          volume: (none) -> {}

    Plan for 1 cluster: 1 to change.
    "#);
}

#[test]
fn a_change_that_many_different_clusters_share_is_shown_once() {
    let mut plan = Plan::default();
    for at in 0..200 {
        let own = changed("own", &json!({}), &json!({"zone": at % 10}));
        plan.add_cluster(&format!("c{at:03}"), vec![Change::new(Action::Create, key("all")), own]);
    }
    let text = text(&plan);
    assert_eq!(plan.clusters.len(), 10);
    assert!(text.contains("c007 and 192 more\n  + create pod/all\n\n"), "{text}");
    assert_eq!([text.matches("pod/all").count(), text.matches("pod/own").count()], [1, 10]);
    assert!(text.ends_with("Plan for 200 clusters: 200 to create, 200 to change.\n"));
}

#[test]
fn scaling_is_not_a_move() {
    let on = |a, b| [("a".to_owned(), Some(a)), ("b".to_owned(), Some(b))].into();
    assert_eq!(Move::between(&key("web"), &on(1, 1), &on(3, 1)), None);
    let moves = Vec::from_iter(Move::between(&key("web"), &on(3, 1), &on(1, 4)));
    assert!(text(&Plan { moves, ..Plan::default() }).contains("pod/web: from a (-2) to b (+3)"));
}

#[test]
fn text_of_users_stays_in_its_code_block() {
    let errors = vec![Remark::new("```\r@all", "</details>\u{1b}[2J\n````")];
    assert_snapshot!(markdown(&Plan { errors, ..Plan::default() }), @r"
    ### kogge plan

    No changes. 1 error.

    <details open><summary><b>Errors</b></summary>

    `````diff
    ```\r@all: </details>\u{1b}[2J
        ````
    `````

    </details>
    ");
}

#[test]
fn markdown_fits_into_a_comment() {
    let mut plan = Plan::default();
    let many = (0..10_000).map(|it| Change::new(Action::Create, key(&format!("größe-{it}"))));
    plan.add_cluster("a", many.collect());
    plan.add_cluster("b", vec![Change::new(Action::Delete, key("last"))]);
    let text = markdown(&plan);
    assert!(text.len() < 65_536 && text.contains("- delete pod/last"));
    let left_out = 10_000 - text.matches("+ create").count();
    assert!(text.contains(&format!("**{left_out} lines do not fit.**")));
}

#[test]
fn workload_that_a_drain_moves_is_not_listed_as_staying() {
    let [from, to] = ["eu", "us"].map(|it| [(it.to_owned(), Some(1))].into());
    let down = |name| Stranded {
        object: key(name),
        impact: Impact::Down,
        reason: "why".into(),
        instance_on: None,
    };
    let loss = Loss {
        clusters: vec!["eu".into()],
        is_drain: true,
        moved: 1,
        moves: Vec::from_iter(Move::between(&key("db"), &from, &to)),
        stranded: vec![down("db"), down("web")],
        ..Loss::default()
    };
    assert_snapshot!(text(&Plan { losses: vec![loss], ..Plan::default() }), @r"
    To drain
      eu

    Moves
      pod/db: from eu (-1) to us (+1)

    Runs only here
      pod/web: why

    Harmed by its move
      pod/db: why

    Drain of 1 cluster: 1 to move, 1 to stay.
    ");
}
