//! Refuses requests that another site has caused.

use bytes::Bytes;
use http::{HeaderName, Method, StatusCode, header, request::Parts, uri::Authority};
use http_body_util::{BodyExt as _, Limited};

use super::BoxError;
use crate::{
    link::Params,
    problem::{Problem, Result},
};

/// The largest form has a token with many groups.
const MAX_FORM_BYTES: usize = 64 << 10;

pub(super) fn admit(head: &Parts, is_loopback: bool) -> Result<()> {
    check_site(head, is_loopback)?;
    if !matches!(head.method, Method::GET | Method::HEAD | Method::POST) {
        return Err(Problem::new(StatusCode::METHOD_NOT_ALLOWED, "only GET and POST are allowed"));
    }
    Ok(())
}

pub(super) async fn read_form<B>(body: B) -> Result<Params>
where
    B: http_body::Body<Data = Bytes, Error: Into<BoxError>>,
{
    match Limited::new(body, MAX_FORM_BYTES).collect().await {
        Ok(form) => Ok(Params::parse(&form.to_bytes())),
        Err(_) => {
            Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "the form is larger than 64 KiB"))
        }
    }
}

fn check_site(head: &Parts, is_loopback: bool) -> Result<()> {
    let host = host(head);
    // Another site can point its own name to 127.0.0.1. The port may differ, as with `ssh -L`.
    let is_local = |it: Authority| matches!(it.host(), "127.0.0.1" | "localhost" | "[::1]");
    if is_loopback && !host.parse().is_ok_and(is_local) {
        return Err(Problem::forbidden("the header Host must be 127.0.0.1 or localhost"));
    }
    let own = format!("{}://{host}", if is_loopback { "http" } else { "https" });
    if head.headers.get(header::ORIGIN).is_some_and(|it| it != &own) {
        return Err(Problem::forbidden(format!("the header Origin must be {own}")));
    }
    let fetch = |name| header(head, &HeaderName::from_static(name));
    let is_link = head.method == Method::GET && fetch("sec-fetch-dest") == "document";
    if matches!(fetch("sec-fetch-site"), "same-site" | "cross-site") && !is_link {
        return Err(Problem::forbidden("other sites may only link to the console"));
    }
    Ok(())
}

/// HTTP/2 has the host in the URI.
pub(super) fn host(head: &Parts) -> &str {
    head.uri.authority().map_or_else(|| header(head, &header::HOST), Authority::as_str)
}

pub(super) fn header<'a>(head: &'a Parts, name: &HeaderName) -> &'a str {
    head.headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default()
}

pub(super) fn cookie<'a>(head: &'a Parts, name: &str) -> Option<&'a str> {
    let headers = head.headers.get_all(header::COOKIE).into_iter();
    let cookies = headers.flat_map(|header| header.as_bytes().split(|it| *it == b';'));
    let mut cookies = cookies.filter_map(|it| str::from_utf8(it).ok());
    cookies.find_map(|it| it.trim().strip_prefix(name)?.strip_prefix('='))
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[track_caller]
    fn check(host: &str, headers: &[(&str, &str)], want: bool) {
        let request = Request::get("/ui/").header("host", host);
        let request = headers.iter().fold(request, |it, (name, value)| it.header(*name, *value));
        assert_eq!(check_site(&request.body(()).unwrap().into_parts().0, true).is_ok(), want);
    }

    #[test]
    fn loopback_accepts_only_its_own_names() {
        check("127.0.0.1:80", &[], true);
        check("localhost:9", &[], true);
        check("localhost.example:80", &[], false);
        check("", &[], false);
    }

    #[test]
    fn other_sites_may_only_link() {
        check("localhost:9", &[("origin", "http://localhost:9")], true);
        check("localhost:9", &[("origin", "http://localhost:90")], false);
        check("localhost:9", &[("origin", "null")], false);
        check(
            "localhost:9",
            &[("sec-fetch-site", "same-site"), ("sec-fetch-dest", "image")],
            false,
        );
        check(
            "localhost:9",
            &[("sec-fetch-site", "cross-site"), ("sec-fetch-dest", "document")],
            true,
        );
    }
}
