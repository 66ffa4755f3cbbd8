//! The configuration file, its certificates, and the connection that they describe.

use std::{fs, sync::Arc};

use kogge_grpc::Grpc;
use kogge_provider::{
    ErrorKind::{Invalid, Unavailable},
    Provider as _,
};
use kogge_testkit::TempDir;
use tokio::net::UnixListener;

use crate::{
    certificates::{Authority, FAR, HOST},
    check,
    server::{Server, configure, serve, usual},
};

#[tokio::test]
async fn file_is_read_in_the_encodings_of_windows() {
    let server = Server::start(usual).await;
    let text =
        format!("\u{feff}address: \"{}\"\r\ncert: \"\"\r\ngrpc_timeout: 1m\r\n", server.address);
    for bytes in [text.encode_utf16().flat_map(u16::to_le_bytes).collect(), text.into_bytes()] {
        assert_eq!(configure(&server.dir, bytes).unwrap().list().await.unwrap().len(), 2);
    }
}

#[test]
fn addresses_of_cluster_autoscaler_are_accepted() {
    let dir = TempDir::new().unwrap();
    for address in ["localhost:8086", ":8086", "[::1]:8086", "[::1%lo]:8086"] {
        assert_eq!(configure(&dir, format!("address: '{address}'")).err(), None);
    }
}

#[test]
fn wrong_field_is_named() {
    let dir = TempDir::new().unwrap();
    for (text, cause) in [
        ("", "one YAML document, with the field address"),
        ("address: [", "line 1"),
        ("- address", "invalid"),
        ("cert: a", "missing field `address`"),
        ("address: 8086", "address: invalid type"),
        ("address: localhost", "address: it must be HOST:PORT"),
        ("address: https://localhost:1", "address: it must be HOST:PORT"),
        ("address: localhost:99999", "address: it must be HOST:PORT"),
        ("address: localhost:1\ncaCert: a", "unknown field `caCert`"),
        ("address: localhost:1\ngrpc_timeout: 5", "grpc_timeout: invalid type"),
        ("address: localhost:1\ngrpc_timeout: 0s", "grpc_timeout: it must be a duration above 0"),
        ("address: localhost:1\nkey: a\ncacert: a", ": cert: it is missing"),
        ("address: localhost:1\nkey: a\ncert: a", "cacert: it is missing"),
    ] {
        check(configure(&dir, text), Invalid, cause);
    }
    check(
        Grpc::new(&dir.path().join("missing"), crate::server::LAG, Default::default),
        Invalid,
        "missing: No such file",
    );
}

#[test]
fn wrong_certificate_file_is_named_and_never_quoted() {
    let dir = TempDir::new().unwrap();
    let write = || format!("address: localhost:1\n{}", Authority::new().write(dir.path()));
    let text = write();
    let key = dir.path().join("key");
    let other_key = fs::read_to_string(&key).unwrap();
    for (field, content, cause) in [
        ("cacert", "", "cacert: it must have a certificate in PEM"),
        ("cert", &other_key, "cert: it must have a certificate in PEM"),
        ("key", "secret", "key: it must be a private key in PEM"),
        ("key", &other_key, "key: it does not belong to the certificate"),
    ] {
        write();
        fs::write(dir.path().join(field), content).unwrap();
        check(configure(&dir, &text), Invalid, cause);
    }
    let pasted = text.replace(key.to_str().unwrap(), &format!("{other_key:?}"));
    let error = configure(&dir, pasted).err().unwrap();
    assert_eq!(error.to_string(), "correct the field key: it must be the path of a file");
}

#[tokio::test]
async fn rotated_certificates_are_read_again() {
    let server = Server::start(usual).await;
    let first = Authority::new();
    let second = Authority::new();
    let provider = server.provider(&first.write(server.dir.path()));
    *server.tls.lock().unwrap() = Some(first.acceptor(HOST, FAR, &first));
    assert_eq!(provider.list().await.unwrap().len(), 2);
    *server.tls.lock().unwrap() = Some(second.acceptor(HOST, FAR, &second));
    check(provider.list().await, Invalid, "its certificate is not trusted");
    fs::remove_file(server.dir.path().join("key")).unwrap();
    check(provider.list().await, Unavailable, "could not use the key file");
    second.write(server.dir.path());
    assert_eq!(provider.list().await.unwrap().len(), 2);
}

#[tokio::test]
async fn failed_tls_has_its_cause() {
    let server = Server::start(usual).await;
    let own = Authority::new();
    let other = Authority::new();
    let lines = own.write(server.dir.path());
    for (tls, lines, kind, cause) in [
        (Some(own.acceptor("other.test", FAR, &own)), &*lines, Invalid, "the host in address"),
        (Some(own.acceptor(HOST, 2001, &own)), &lines, Invalid, "has expired; renew it"),
        (Some(own.acceptor(HOST, FAR, &other)), &lines, Unavailable, "that it accepts cert"),
        (Some(own.acceptor(HOST, FAR, &own)), "", Unavailable, "that it needs no TLS"),
        (None, &lines, Unavailable, "that it serves TLS"),
    ] {
        *server.tls.lock().unwrap() = tls;
        check(server.provider(lines).list().await, kind, cause);
    }
}

#[tokio::test]
async fn server_on_a_unix_socket_is_reached_once_it_runs() {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("socket");
    let provider = configure(&dir, format!("address: unix://{}", path.display())).unwrap();
    check(provider.list().await, Unavailable, "check address, and that it runs");
    let listener = UnixListener::bind(&path).unwrap();
    tokio::spawn(async move {
        serve(Box::new(listener.accept().await.unwrap().0), None, Arc::new(usual)).await;
    });
    assert_eq!(provider.list().await.unwrap().len(), 2);
}
