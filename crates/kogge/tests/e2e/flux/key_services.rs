//! SOPS with AWS KMS and Vault. Servers of the test replay the responses of moto and Vault, which
//! `encrypted/services/make.sh` has recorded. The renderer runs in this process.

use kogge_fetch::Retry;
use kogge_git::{
    Access, BuildError, Decryption, DecryptionKeys, Directory, Options, add_keys, render,
};
use serde_json::{Value, json};

use super::notify::server::{Response, Server};

const KMS_FILE: &str = include_str!("encrypted/services/kms.yaml");
const VAULT_FILE: &str = include_str!("encrypted/services/vault.yaml");
const TOKEN: &str = "sops.vault-token";

fn respond(status: u16, body: &str) -> Response {
    (status, "application/json", body.into())
}

fn keys(entries: &Value) -> DecryptionKeys {
    let mut keys = DecryptionKeys::default();
    add_keys(&mut keys, &json!({"kind": "Secret", "stringData": entries})).unwrap();
    keys
}

fn with(entries: &Value) -> Options {
    Options { decryption: Decryption::With(keys(entries)), ..Options::default() }
}

fn password(file: &str, options: &Options) -> Result<Value, BuildError> {
    let directory = Directory::of(&[("db.yaml".to_owned(), file.into())].into()).unwrap();
    let objects = render(&directory.tree("").unwrap(), options)?;
    Ok(objects[0].value["stringData"]["password"].clone())
}

#[track_caller]
fn fails(file: &str, options: &Options, text: &str) -> Option<Retry> {
    let error = password(file, options).unwrap_err();
    assert!(error.to_string().contains(text) && !error.to_string().contains("s3cret"), "{error}");
    error.retry()
}

/// A Vault that accepts the token `s3cret`, and the file that names it.
fn vault() -> (Server, String) {
    let server = Server::start(|it| match it.headers["authorization"].as_str() {
        "Bearer s3cret" => respond(200, include_str!("encrypted/services/vault.json")),
        other => {
            respond(403, &json!({"errors": [format!("permission denied: {other}")]}).to_string())
        }
    });
    let file = VAULT_FILE.replace("http://127.0.0.1:18200", &server.url);
    (server, file)
}

#[test]
fn vault_is_asked_once_and_only_holders_of_the_token_get_the_key() {
    let (server, file) = vault();
    for _ in 0..2 {
        assert_eq!(password(&file, &with(&json!({TOKEN: "s3cret\n"}))).unwrap(), "hunter2");
    }
    let [request] = &server.requests("")[..] else { panic!("the key is not cached") };
    assert_eq!(request.line, "PUT /v1/team/sops/decrypt/shop");
    assert!(file.contains(&format!("enc: {}\n", request.json()["ciphertext"].as_str().unwrap())));
    let retry = fails(&file, &with(&json!({TOKEN: "s3cret-2"})), "permission denied");
    assert_eq!(retry, Some(Retry::Late));
    fails(&file, &with(&json!({})), "Vault: the Secret has no entry sops.vault-token");
}

#[test]
fn token_goes_only_to_an_allowed_vault() {
    let (server, file) = vault();
    let (other, other_file) = vault();
    let secret = json!({TOKEN: "s3cret"});
    let listed = with(&json!({TOKEN: "s3cret", "sops.vault-address": server.url}));
    fails(&other_file, &listed, "sops.vault-address of the Secret does not list");
    fails(&other_file, &Options { access: Access::Network, ..with(&secret) }, "closed to tenants");
    fails(&other_file.replace("team/sops", "sys/seal#"), &with(&secret), "not a plain path");
    assert_eq!(password(&file, &listed).unwrap(), "hunter2");

    password(&file, &with(&secret)).unwrap();
    let plan = Options { decryption: Decryption::Masked(keys(&secret)), ..Options::default() };
    assert!(password(&file.replace("key_name: shop", "key_name: new"), &plan).is_ok());
    fails(&other_file, &plan, "a plan does not send the token");
    assert!(other.requests("").is_empty());
}

fn aws(server: &Server) -> Options {
    let entry = format!(
        "aws_access_key_id: USER\naws_secret_access_key: s3cret\nendpoint_url: {}",
        server.url
    );
    with(&json!({"sops.aws-kms": entry}))
}

#[test]
fn kms_is_asked_once_with_the_role_and_the_context_of_the_file() {
    let server = Server::start(|it| {
        if it.headers.contains_key("x-amz-target") {
            return respond(200, include_str!("encrypted/services/kms.json"));
        }
        let xml = "<Credentials><AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>a</SecretAccessKey>\
                   <SessionToken>session</SessionToken></Credentials>";
        respond(200, xml)
    });
    for _ in 0..2 {
        assert_eq!(password(KMS_FILE, &aws(&server)).unwrap(), "hunter2");
    }
    let [sts, kms] = &server.requests("POST /")[..] else { panic!("the key is not cached") };
    assert!(String::from_utf8_lossy(&sts.body).contains("role%2Fsops"));
    for (request, key, service) in [(sts, "USER", "sts"), (kms, "ROLE", "kms")] {
        let signature = &request.headers["authorization"];
        assert!(signature.contains(&format!("Credential={key}/")), "{signature}");
        assert!(signature.contains(&format!("/eu-west-1/{service}/")), "{signature}");
    }
    assert_eq!(kms.headers["x-amz-security-token"], "session");
    assert_eq!(kms.json()["EncryptionContext"], json!({"team": "shop"}));
}

#[test]
fn failure_of_kms_names_its_cause() {
    let file = KMS_FILE.replace("role: arn", "other: arn");
    for (code, retry) in
        [("AccessDeniedException", Retry::Late), ("ThrottlingException", Retry::Soon)]
    {
        let body =
            json!({"__type": code, "message": "no\nx-amz-security-token:s3cret"}).to_string();
        let server = Server::start(move |_| respond(400, &body));
        assert_eq!(fails(&file, &aws(&server), &format!("400 {code} no")), Some(retry));
        fails(&file.replace("eu-west-1", "s3"), &aws(&server), "arn of the file is not like");
        fails(&file, &Options { access: Access::Network, ..aws(&server) }, "closed to tenants");
    }
    fails(&file, &with(&json!({"sops.aws-kms": "[s3cret"})), "sops.aws-kms must be YAML with");
    fails(&file, &with(&json!({})), "AWS KMS: the Secret has no entry sops.aws-kms");
}
