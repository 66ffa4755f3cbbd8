//! Reads pages of `kogge console` without a browser.

use std::{
    io::{self, Write as _},
    net::TcpStream,
    path::Path,
};

use kogge_testkit::{Api, Process, SOON, kogge, process::Leash};

pub struct Pages {
    address: String,
    cookie: String,
    _console: Process,
}

impl Pages {
    /// The console logs into `dir`.
    pub fn of(hub: &Api, dir: &Path) -> Self {
        let mut console = kogge();
        console.args(["console", "--port=0", "--kubeconfig"]).arg(&hub.kubeconfig);
        let log = dir.join("console.log");
        let mut console = Process::spawn("console", console, &log, Leash::Watchdog).unwrap();
        console.wait_log("key=", SOON);
        let url =
            console.log().split_whitespace().find(|it| it.contains("key=")).unwrap().to_owned();
        let (address, key) = url.trim_start_matches("http://").split_once('/').unwrap();
        let mut pages =
            Self { address: address.to_owned(), cookie: String::new(), _console: console };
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

    /// Like `get`, with a method and an encoded form.
    pub fn send(&self, method: &str, path: &str, form: &str) -> String {
        let Self { address, cookie, .. } = self;
        let mut stream = TcpStream::connect(address).unwrap();
        let head = format!("Host: {address}\r\nCookie: {cookie}\r\nContent-Length: {}", form.len());
        write!(stream, "{method} {path} HTTP/1.0\r\n{head}\r\n\r\n{form}").unwrap();
        io::read_to_string(stream).unwrap()
    }
}
