//! Reads pages of `kogge console` without a browser.
#![allow(dead_code, reason = "each binary uses a part of it")]

use std::{
    collections::BTreeMap,
    io::{self, Write as _},
    net::TcpStream,
    path::Path,
};

use kogge_testkit::{Api, Process, SOON, kogge, process::Leash};

pub struct Pages {
    address: String,
    cookie: String,
    pub console: Process,
}

impl Pages {
    /// The console logs into `dir`.
    pub fn of(hub: &Api, dir: &Path) -> Self {
        Self::with_flags(&hub.kubeconfig, &[], dir)
    }

    /// `dir` is also the console's directory for temporary files.
    pub fn with_flags(kubeconfig: &Path, flags: &[&str], dir: &Path) -> Self {
        let mut console = kogge();
        console.args(["console", "--port=0", "--kubeconfig"]).arg(kubeconfig);
        console.args(flags).env("TMPDIR", dir);
        let log = dir.join("console.log");
        let mut console = Process::spawn("console", console, &log, Leash::Watchdog).unwrap();
        console.wait_log("key=", SOON);
        let url =
            console.log().split_whitespace().find(|it| it.contains("key=")).unwrap().to_owned();
        let (address, key) = url.trim_start_matches("http://").split_once('/').unwrap();
        let mut pages = Self { address: address.to_owned(), cookie: String::new(), console };
        let welcome = pages.get(&format!("/{key}"));
        let cookie =
            welcome.lines().find_map(|it| it.strip_prefix("set-cookie: ")?.split(';').next());
        cookie.unwrap().clone_into(&mut pages.cookie);
        pages
    }

    /// The whole response, with its head.
    pub fn get(&self, path: &str) -> String {
        self.send("GET", path, "")
    }

    /// Follows each link from `starts`, and returns the responses by their addresses. It leaves out
    /// the filters of a page, which would multiply.
    pub fn crawl(&self, starts: &[&str]) -> BTreeMap<String, String> {
        let mut queue: Vec<String> = starts.iter().map(|it| (*it).to_owned()).collect();
        let mut pages = BTreeMap::new();
        while let Some(address) = queue.pop() {
            if pages.contains_key(&address) {
                continue;
            }
            let page = self.get(&address);
            for rest in page.split("<a ").filter_map(|it| it.split(r#"href=""#).nth(1)) {
                let link = rest.split(['"', '#']).next().unwrap().replace("&amp;", "&");
                if link.is_empty() {
                    continue;
                }
                let (path, query) = link.split_once('?').unwrap_or((&link, ""));
                let path = if path.is_empty() { address.split('?').next().unwrap() } else { path };
                let kept =
                    query.split('&').filter(|it| it.starts_with("tab=") || it.starts_with("on="));
                let link = format!("{path}?{}", kept.collect::<Vec<_>>().join("&"));
                if path.starts_with("/ui/") && !path.starts_with("/ui/assets/") {
                    queue.push(link.trim_end_matches('?').to_owned());
                }
            }
            pages.insert(address, page);
        }
        pages
    }

    /// Like `get`, with a method and an encoded form.
    pub fn send(&self, method: &str, path: &str, form: &str) -> String {
        let Self { address, cookie, .. } = self;
        let mut stream = TcpStream::connect(address).unwrap();
        let head = format!("Host: {address}\r\nCookie: {cookie}\r\nContent-Length: {}", form.len());
        write!(stream, "{method} {path} HTTP/1.0\r\n{head}\r\n\r\n{form}").unwrap();
        io::read_to_string(stream).unwrap()
    }
}
