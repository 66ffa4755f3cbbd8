//! The layout, the order of writes, and encryption, in a directory.

use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::*;

#[tokio::test]
async fn a_backup_has_the_files_of_velero_and_they_are_private() {
    let local = Local::new();
    let stored = small(&local.location).await.unwrap();
    let expected = [
        "b-itemoperations.json.gz",
        "b-logs.gz",
        "b-podvolumebackups.json.gz",
        "b-resource-list.json.gz",
        "b-results.gz",
        "b-volumeinfo.json.gz",
        "b-volumesnapshots.json.gz",
        "b.tar.gz",
        "velero-backup.json",
    ];
    assert_eq!(local.files(), expected);
    let mode = |it| fs::metadata(local.path(it)).unwrap().permissions().mode() & 0o777;
    assert_eq!((mode(""), expected.map(mode)), (0o700, [0o600; 9]));
    let list = gunzip(&fs::read(local.path("b-resource-list.json.gz")).unwrap());
    assert_eq!(list, br#"{"v1/Secret":["shop/db"]}"#);
    assert_eq!(stored["metadata"]["annotations"][OBJECTS], "1");
    assert_eq!(*local.open().await.marker(), stored);
    assert_eq!(local.location.backups().await.unwrap(), ["b"]);
}

#[tokio::test]
async fn each_object_is_at_both_paths_and_is_read_once() {
    let local = Local::new();
    let long = "x".repeat(240);
    let role = Item {
        resource: "clusterroles.rbac.authorization.k8s.io",
        api_version: "rbac.authorization.k8s.io/v1",
        kind: "ClusterRole",
        namespace: "",
        name: "system:a",
    };
    let mut writer = local.location.write("b", NOW).await.unwrap();
    for (item, is_new) in [(item(&long), true), (role, true), (item("a"), true), (role, false)] {
        assert_eq!(writer.add(&item, item.name.as_bytes()).await, Ok(is_new));
    }
    writer.finish(marker()).await.unwrap();

    let tar = gunzip(&fs::read(local.path("b.tar.gz")).unwrap());
    let mut archive = tar::Archive::new(&tar[..]);
    let entries = archive.entries().unwrap().map(std::io::Result::unwrap);
    let paths = entries.map(|it| it.path().unwrap().display().to_string().replace(&long, "LONG"));
    let expected = [
        "metadata/version",
        "resources/secrets/namespaces/shop/LONG.json",
        "resources/secrets/v1-preferredversion/namespaces/shop/LONG.json",
        "resources/clusterroles.rbac.authorization.k8s.io/cluster/system:a.json",
        "resources/clusterroles.rbac.authorization.k8s.io/v1-preferredversion/cluster/\
         system:a.json",
    ];
    assert_eq!(paths.take(5).collect::<Vec<_>>(), expected);

    let objects = local.open().await.objects(&Limits::default()).await.unwrap();
    assert_eq!(objects.resources().collect::<Vec<_>>(), [role.resource, "secrets"]);
    assert_eq!(
        objects.entries("secrets").iter().map(Entry::name).collect::<Vec<_>>(),
        ["a", &long]
    );
    let found = objects.find(role.resource, "", "system:a").unwrap();
    assert_eq!((objects.count(), objects.read(found).unwrap()), (3, b"system:a".to_vec()));
}

#[tokio::test]
async fn a_bad_object_is_refused_and_the_backup_goes_on() {
    let local = Local::new();
    let mut writer = local.location.write("b", NOW).await.unwrap();
    assert_fails(writer.add(&item("../a"), b"{}").await, "its name cannot be a path");
    assert_fails(writer.add(&Item { namespace: "..", ..item("a") }, b"{}").await, "not valid");
    assert_fails(writer.add(&item("a"), &vec![0; 17 << 20]).await, "more than 16 MiB");
    writer.finish(marker()).await.unwrap();
    let report = local.open().await.verify(&Limits::default()).await.unwrap();
    assert_eq!((report.objects, report.problems), (0, vec![]));
}

#[tokio::test]
async fn a_complete_backup_is_never_overwritten() {
    let local = Local::new();
    let late = local.location.write("b", NOW).await.unwrap();
    small(&local.location).await.unwrap();
    assert_eq!(late.finish(marker()).await, Err(Error::Exists("b".into())));
    assert_eq!(small(&local.location).await, Err(Error::Exists("b".into())));
    local.location.remove_remains("b").await.unwrap();
    let report = local.open().await.verify(&Limits::default()).await.unwrap();
    assert_eq!((report.objects, report.checked.len()), (1, 5), "{report:?}");
}

#[tokio::test]
async fn a_killed_backup_is_not_complete_and_the_next_one_removes_its_remains() {
    let local = Local::new();
    // A killed process runs no destructor.
    std::mem::forget(large(&local.location).await.unwrap());
    let remains = local.files();
    assert_eq!((remains.len(), local.location.is_complete("b").await), (2, Ok(false)));
    assert_fails(local.location.open("b", Keys::default()).await, "has no complete backup b");

    large(&local.location).await.unwrap().finish(marker()).await.unwrap();
    assert!(remains.iter().all(|it| !local.files().contains(it)));
    let objects = local.open().await.objects(&Limits::default()).await.unwrap();
    assert!(objects.read(&objects.entries("secrets")[7]).unwrap() == noise());
    local.location.delete_backup("b").await.unwrap();
    assert_eq!(local.location.backups().await, Ok(vec![]));
}

#[tokio::test]
async fn an_encrypted_backup_needs_one_of_its_keys() {
    let local = Local::new();
    let limits = Limits::default();
    let mut plain = local.location.write("b", NOW).await.unwrap();
    assert_fails(plain.put(File::Identity, b"keys").await, "only an encrypted backup");

    let [a, b, other] = [(); 3].map(|()| generate_key().unwrap());
    let recipients = Recipients::parse(&format!("{},{}", a.recipient, b.recipient)).unwrap();
    let location = local.location.clone().with_recipients(recipients);
    let mut writer = large(&location).await.unwrap();
    writer.put(File::Identity, b"keys").await.unwrap();
    writer.finish(marker()).await.unwrap();
    let encrypted = local.files().into_iter().filter(|it| it.contains(".age"));
    assert_eq!(encrypted.collect::<Vec<_>>(), ["b-kogge-identity.gz.age", "b.tar.gz.age"]);

    let open = async |key: &NewKey| {
        let mut keys = Keys::default();
        keys.add(&key.file).unwrap();
        location.open("b", keys).await.unwrap()
    };
    assert_eq!(open(&a).await.objects(&limits).await.unwrap().count(), 8);
    assert_eq!(open(&b).await.read(File::Identity).await.unwrap().unwrap(), b"keys");
    assert_fails(open(&other).await.verify(&limits).await, "it is encrypted for another key");
    assert_fails(local.open().await.objects(&limits).await, "no secret key was given");
    let report = local.open().await.verify(&limits).await.unwrap();
    assert_eq!(report.checked, ["size and SHA-256 of 9 files"]);
    assert_eq!(report.not_checked, ["the objects: no secret key was given"]);
}

#[tokio::test]
async fn files_of_a_restore_have_the_names_of_velero() {
    let Local { dir, location } = Local::new();
    for (file, name) in
        [(File::Log, "restore-r-logs.gz"), (File::VolumeInfo, "r-volumeinfo.json.gz")]
    {
        location.put_restore_file("r", file, b"text").await.unwrap();
        assert_eq!(gunzip(&fs::read(dir.path().join("restores/r").join(name)).unwrap()), b"text");
    }
    let files = location.restore_files("r").unwrap();
    assert_eq!(read_restore_file(&files, "r", File::Log).await, Ok(Some(b"text".to_vec())));
    location.delete_restore("r").await.unwrap();
    assert_eq!(read_restore_file(&files, "r", File::Log).await, Ok(None));
}

#[tokio::test]
async fn no_name_or_link_leads_out_of_a_folder() {
    let local = Local::new();
    small(&local.location).await.unwrap();
    for name in ["", "..", "a/../b", "/b"] {
        assert_fails(local.location.delete_backup(name).await, "is not valid");
        assert_fails(local.location.backup_files("b").unwrap().open(name).await, "is not valid");
    }
    symlink(local.path("b-logs.gz"), local.path("link")).unwrap();
    assert_fails(
        local.location.backup_files("b").unwrap().open("link").await,
        "it is a symbolic link",
    );
    symlink("b", local.dir.path().join("backups/latest")).unwrap();
    assert_fails(local.location.delete_backup("latest").await, "latest: it is a symbolic link");
    assert_eq!(local.location.is_complete("b").await, Ok(true));
}

#[tokio::test]
async fn other_files_in_the_folder_of_a_backup_stay() {
    let local = Local::new();
    fs::create_dir_all(local.path("photos")).unwrap();
    for file in ["photos/a.jpg", "b-database.sql.gz", "b-csi-volumesnapshots.json.gz"] {
        fs::write(local.path(file), "").unwrap();
    }
    small(&local.location).await.unwrap();
    local.location.delete_backup("b").await.unwrap();
    assert_eq!(local.files(), ["b-database.sql.gz", "photos"]);
    assert!(local.path("photos/a.jpg").exists());
}

#[tokio::test]
async fn the_earlier_of_two_writers_fails_and_changes_no_file_of_the_later() {
    let local = Local::new();
    let mut earlier = local.location.write("b", NOW).await.unwrap();
    let mut later = local.location.write("b", NOW).await.unwrap();
    later.put(File::Log, b"later").await.unwrap();
    assert_fails(earlier.put(File::Log, b"first").await, "another hub writes");
    assert_fails(earlier.finish(marker()).await, "another hub writes");
    later.finish(marker()).await.unwrap();
    assert_eq!(local.open().await.read(File::Log).await.unwrap().unwrap(), b"later");
}

#[tokio::test]
async fn a_missing_directory_does_not_look_empty() {
    let Local { dir, location } = Local::new();
    location.validate().await.unwrap();
    fs::create_dir(dir.path().join("photos")).unwrap();
    assert_fails(location.validate().await, r#"the foreign folder "photos""#);
    drop(dir);
    assert_fails(location.backups().await, "could not open the directory");
    assert_fails(small(&location).await, "could not open the directory");
}

#[tokio::test]
async fn a_read_only_location_refuses_changes() {
    let local = Local::new();
    small(&local.location).await.unwrap();
    let storage = json!({"bucket": local.dir.path()});
    let spec = json!({"provider": FILESYSTEM, "accessMode": "ReadOnly", "objectStorage": storage});
    let location = Location::from_spec(&spec, &Secrets::default()).unwrap();
    assert_fails(location.delete_backup("b").await, "ReadOnly");
    assert_fails(location.write("c", NOW).await, "ReadOnly");
    assert_eq!(location.is_complete("b").await, Ok(true));
}
