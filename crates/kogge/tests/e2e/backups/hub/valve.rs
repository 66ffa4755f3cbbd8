//! A TCP relay that stops after a number of bytes, so that a test can act in the middle of a
//! transfer.

use std::{
    io::{Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{Arc, Condvar, Mutex},
    thread,
};

use kogge_testkit::{SOON, wait_until};

#[derive(Clone)]
pub struct Valve {
    pub address: String,
    /// The bytes that may still pass, in both directions together.
    budget: Arc<(Mutex<usize>, Condvar)>,
}

impl Valve {
    pub fn to(server: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let valve = Self { address, budget: Arc::new((Mutex::new(usize::MAX), Condvar::new())) };
        let this = valve.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(server) = TcpStream::connect(&server) else { continue };
                for (from, to) in [(&client, &server), (&server, &client)] {
                    let this = this.clone();
                    let from = from.try_clone();
                    let to = to.try_clone();
                    thread::spawn(move || this.copy(from.unwrap(), to.unwrap()));
                }
            }
        });
        valve
    }

    /// Lets `bytes` pass after `start`, and returns when they have passed.
    pub fn stop_after(&self, bytes: usize, start: impl FnOnce()) {
        *self.budget.0.lock().unwrap() = bytes;
        start();
        wait_until(SOON, "the valve closes", || {
            (*self.budget.0.lock().unwrap() == 0).then_some(())
        });
    }

    pub fn open(&self) {
        *self.budget.0.lock().unwrap() = usize::MAX;
        self.budget.1.notify_all();
    }

    fn copy(&self, mut from: TcpStream, mut to: TcpStream) {
        let mut buffer = [0; 8192];
        let _ = to.set_nodelay(true);
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            let (budget, opened) = &*self.budget;
            let mut left = opened.wait_while(budget.lock().unwrap(), |it| *it == 0).unwrap();
            *left = left.saturating_sub(count);
            drop(left);
            if to.write_all(&buffer[..count]).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    }
}
