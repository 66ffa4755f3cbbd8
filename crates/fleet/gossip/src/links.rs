//! The record of links: the votes of a member about the members that it probes.

use crate::codec::{Malformed, Read, Reader, put_number};

/// The most votes in a record.
pub const MAX_VOTES: usize = 32;

/// The vote of an observer about a member in question. An observer that reaches a member usually
/// does not vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Vote {
    /// The observer reaches the member, although others do not.
    Reached = 0,
    /// Others reach the member, the observer does not.
    Cut = 1,
    /// The observer receives frames from the member, but no replies to its probes.
    OneWay = 2,
    /// Neither the observer nor the observers that it asked reach the member.
    Down = 3,
}

/// A vote and its subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Link {
    /// The hash of the subject's name.
    pub subject: u64,
    /// The incarnation of the subject. The vote does not count for any other.
    pub incarnation: u64,
    pub vote: Vote,
}

/// All votes of a member, sorted by subject.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Links(pub Vec<Link>);

impl Links {
    /// Encodes the votes as the body of a record.
    pub fn body(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(1 + self.0.len() * 11);
        put_number(&mut out, self.0.len() as u64);
        for link in &self.0 {
            out.extend_from_slice(&link.subject.to_le_bytes());
            put_number(&mut out, link.incarnation);
            out.push(link.vote as u8);
        }
        out
    }

    /// Decodes [`Links::body`]. Subjects must ascend, so that equal votes have equal bytes.
    pub fn read(body: &[u8]) -> Read<Self> {
        let mut reader = Reader::new(body);
        let count = reader.count(MAX_VOTES)?;
        let mut links: Vec<Link> = Vec::with_capacity(count);
        for _ in 0..count {
            let subject = u64::from_le_bytes(reader.array()?);
            let incarnation = reader.number()?;
            let vote = match reader.byte()? {
                0 => Vote::Reached,
                1 => Vote::Cut,
                2 => Vote::OneWay,
                3 => Vote::Down,
                _ => return Err(Malformed::Unknown),
            };
            if links.last().is_some_and(|it| subject <= it.subject) {
                return Err(Malformed::Unknown);
            }
            links.push(Link { subject, incarnation, vote });
        }
        reader.end()?;
        Ok(Self(links))
    }

    pub fn get(&self, subject: u64) -> Option<Link> {
        let at = self.0.binary_search_by_key(&subject, |it| it.subject).ok()?;
        Some(self.0[at])
    }

    /// Sets or removes the vote about `subject`, which consists of an incarnation and the vote.
    pub fn set(&mut self, subject: u64, vote: Option<(u64, Vote)>) {
        let found = self.0.binary_search_by_key(&subject, |it| it.subject);
        let link = vote.map(|(incarnation, vote)| Link { subject, incarnation, vote });
        match (found, link) {
            (Ok(at), Some(link)) => self.0[at] = link,
            (Ok(at), None) => drop(self.0.remove(at)),
            (Err(at), Some(link)) if self.0.len() < MAX_VOTES => self.0.insert(at, link),
            (Err(_), _) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn votes_keep_the_order_of_subjects() {
        let mut links = Links::default();
        for subject in [9, 3, 7, u64::MAX] {
            links.set(subject, Some((subject, Vote::Down)));
        }
        links.set(7, None);
        links.set(3, Some((5, Vote::Cut)));
        assert_eq!(links.get(3).map(|it| it.vote), Some(Vote::Cut));
        assert_eq!(Links::read(&links.body()), Ok(links));
    }

    #[test]
    fn each_subject_has_one_of_at_most_32_votes() {
        let mut links = Links::default();
        for subject in 0..100 {
            links.set(subject, Some((1, Vote::Down)));
        }
        assert_eq!(links.0.len(), MAX_VOTES);
        let link = links.0[0];
        let twice = Links(vec![link, link]).body();
        assert_eq!(Links::read(&twice), Err(Malformed::Unknown));
    }
}
