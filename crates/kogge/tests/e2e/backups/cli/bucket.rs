//! Encrypted backups in S3.

use std::fs;

use kogge_testkit::{
    Process, SOON,
    process::Leash,
    s3::{self, Fault, Moto, Proxy},
    wait_until,
};

use super::{Shop, check};

#[test]
fn encrypted_backups_in_s3_need_their_key() {
    let Some(moto) = Moto::start_or_skip() else { return };
    let Some(fleet) = Shop::or_skip() else { return };
    moto.create_bucket("vault");
    let proxy = Proxy::start(moto.address());
    fs::write(fleet.dir().join("aws"), s3::CREDENTIALS).unwrap();
    let s3 = format!("--s3-url={} --credentials-file=aws", proxy.url());
    fleet.ok("backup location keygen key", &["age1"]);
    fleet.fails("backup location keygen key", &["could not create key"]);

    fleet.fails(&format!("backup location add typo s3://missing {s3}"), &["could not add"]);
    proxy.play("PUT", "", Fault::Refuse);
    fleet.fails(&format!("backup location add shut s3://vault {s3}"), &["--access-mode ReadOnly"]);
    proxy.heal();
    fleet.ok("backup location list", &["no location"]);
    let create = format!("backup create sealed --to=s3://vault/fleet {s3} --key-file=key");
    fleet.ok(&create, &["are encrypted"]);
    let archive = "fleet/backups/sealed.member1/sealed.member1.tar.gz.age";
    assert!(moto.keys("vault").iter().any(|it| it == archive));
    fleet.ok("backup verify sealed", &["sealed: Passed"]);

    fs::write(fleet.dir().join("empty"), "[default]").unwrap();
    let add = format!("backup location add default s3://vault/fleet {s3} --key-file=key");
    fleet.ok(&add, &[]);
    fleet.fails(&add.replace("file=aws", "file=empty"), &["settings that do not work"]);
    fleet.ok(&add, &[]);

    only_the_right_key_reads(&fleet, &s3);
    hub_with_a_public_key_only_writes(&fleet, &s3);
    second_run_follows_an_interrupted_restore(&fleet, &proxy);
    let read_only = format!("backup location add default s3://vault/fleet {s3}");
    fleet.fails(&read_only, &["encrypts its backups"]);
    fleet.ok(&format!("{read_only} --key-file=other --access-mode=ReadOnly"), &[]);
    // The hub keeps the earlier key.
    fleet.ok("restore sealed.member1 --include-namespaces=shop", &["Completed"]);
    fleet.fails("backup delete sealed", &["could not delete backup sealed"]);
}

fn only_the_right_key_reads(fleet: &Shop, s3: &str) {
    let drill = format!("backup drill sealed.member1 --from=s3://vault/fleet {s3}");
    fleet.ok("backup location keygen other", &[]);
    fleet.fails(&drill, &["NotTested", "--key-file"]);
    fleet.fails(&format!("{drill} --key-file=other"), &["NotTested", "key"]);
    fleet.fails(&format!("{drill} --key-file=aws"), &["no valid age key"]);
    fleet.ok(&format!("{drill} --key-file=key"), &["Passed"]);
    let again = format!("backup create --to=s3://vault/fleet {s3} --key-file=other");
    fleet.fails(&again, &["with other settings"]);
}

fn hub_with_a_public_key_only_writes(fleet: &Shop, s3: &str) {
    let text = fleet.ok("backup location keygen offline", &[]);
    let recipient = text.lines().next().unwrap();
    let add = format!("backup location add far s3://vault/far {s3} --recipient");
    let private = fs::read_to_string(fleet.dir().join("offline")).unwrap();
    fleet.fails(&format!("{add}={}", private.lines().last().unwrap()), &["a public age key"]);
    fleet.ok(&format!("{add}={recipient}"), &["are encrypted"]);
    fleet.ok("backup create far --cluster=member1 --storage-location=far", &[]);
    check(fleet.command("backup verify far"), 4, &["NotAssessable", "--key-file"]);
    fleet.ok("backup verify far --key-file=offline", &["Passed"]);
    let restore = "restore far --include-namespaces=shop --key-file=offline";
    fleet.fails(restore, &["add --from"]);
    fleet.fails("restore far", &["key"]);
    fleet.ok(&format!("{restore} --from=s3://vault/far {s3} --context=member2"), &[]);
    assert_eq!(fleet.tea("member2", "shop").unwrap(), "3");
}

fn second_run_follows_an_interrupted_restore(fleet: &Shop, proxy: &Proxy) {
    fleet.ok("backup grant --restore", &["all clusters"]);
    let line = "restore sealed.member1 --include-namespaces=shop --namespace-mappings=shop:slow";
    let start = |log: &str| {
        let log = fleet.dir().join(log);
        Process::spawn("kogge restore", fleet.command(line), &log, Leash::Watchdog).unwrap()
    };
    let played = proxy.played();
    proxy.play("GET", ".tar.gz", Fault::Stall);
    let mut first = start("first.log");
    wait_until(SOON, "the hub reads the backup", || (played < proxy.played()).then_some(()));
    first.signal("INT").unwrap();
    assert_eq!(first.wait_exit(SOON).unwrap().unwrap().code(), Some(1));
    assert!(first.log().contains("run the same command again"), "{}", first.log());

    let mut second = start("second.log");
    second.wait_log("which is still running", SOON);
    proxy.heal();
    assert!(second.wait_exit(SOON).unwrap().unwrap().success(), "{}", second.log());
    assert_eq!(fleet.tea("member1", "slow").unwrap(), "3");
    let restores = fleet.hub.kubectl("-n=kogge-system get restores -o=name").ok();
    assert_eq!(restores.matches("sealed").count(), 1, "{restores}");
}
