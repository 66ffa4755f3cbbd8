//! The files of one cluster.
//!
//! The *open* segment `N.events` grows by a frame at each write. When it is full or old, it is
//! *sealed*: rewritten as one frame without repeats, to `N_FIRST_OLDEST_NEWEST.events`. With these
//! times a search skips files without reading them.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File},
    io::{self, Read as _},
    os::unix::fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _},
    path::PathBuf,
};

use crate::{
    event::Event,
    frame::{Frames, Key},
    inbox::Mark,
};

/// The archive writes no larger file, so it reads no more of a damaged one.
const MAX_FILE: u64 = 8 << 20;

/// The times of a segment's Events, in seconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    /// The earliest first occurrence.
    pub first: i64,
    /// The earliest and the latest last occurrence.
    pub oldest: i64,
    pub newest: i64,
}

impl Span {
    /// The span of no Event. It has expired, and no search overlaps it.
    pub const EMPTY: Self = Self { first: i64::MAX, oldest: i64::MAX, newest: i64::MIN };

    fn with<Text>(self, event: &Event<Text>) -> Self {
        Self {
            first: self.first.min(event.first),
            oldest: self.oldest.min(event.last),
            newest: self.newest.max(event.last),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Segment {
    pub number: u64,
    pub span: Span,
    /// The size of the file.
    pub bytes: u64,
    /// The size of its Events without compression. `None` if it is sealed.
    pub open_bytes: Option<u64>,
    /// The time of its first write. `i64::MIN` if that was before the archive was opened.
    pub created: i64,
}

impl Segment {
    pub fn new(number: u64, created: i64) -> Self {
        Self { number, span: Span::EMPTY, bytes: 0, open_bytes: Some(0), created }
    }

    fn file_name(&self) -> String {
        let number = self.number;
        let Span { first, oldest, newest } = self.span;
        match self.open_bytes {
            Some(_) => format!("{number:08}.events"),
            None => format!("{number:08}_{first}_{oldest}_{newest}.events"),
        }
    }

    fn parse(name: &str, bytes: u64) -> Option<Self> {
        let mut parts = name.strip_suffix(".events")?.split('_');
        let number: u32 = parts.next()?.parse().ok()?;
        let mut segment = Self { bytes, ..Self::new(number.into(), i64::MIN) };
        let times: Vec<i64> = parts.map(|it| it.parse().ok()).collect::<Option<_>>()?;
        if let [first, oldest, newest] = times[..] {
            segment.span = Span { first, oldest, newest };
            segment.open_bytes = None;
        }
        (segment.file_name() == name).then_some(segment)
    }

    fn add(&mut self, event: &Event<impl AsRef<str>>) {
        self.span = self.span.with(event);
        self.open_bytes = self.open_bytes.map(|it| it + event.size() as u64);
    }
}

/// The directory of one cluster.
pub(crate) struct Files<'a> {
    pub dir: PathBuf,
    pub cluster: &'a str,
    pub key: &'a Key,
}

impl Files<'_> {
    /// Returns the segments in their order and the last mark. Repairs the effects of a crash.
    pub fn load(&self) -> io::Result<(Vec<Segment>, Mark)> {
        let mut segments = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.ends_with(".events.part") {
                let _ = fs::remove_file(entry.path());
            } else {
                segments.extend(Segment::parse(&name, entry.metadata()?.len()));
            }
        }
        segments.sort_by_key(|it| (it.number, it.open_bytes));
        // A crash can leave the open file beside its sealed copy.
        segments.dedup_by(|later, it| later.number == it.number && self.remove(later).is_ok());
        let mut mark = Mark::default();
        let last = segments.last().map(|it| it.number);
        for segment in &mut segments {
            if segment.open_bytes.is_some() || Some(segment.number) == last {
                let frames = self.recover(segment);
                mark = frames.intact.last().map_or(Mark::default(), |it| it.mark);
            }
        }
        Ok((segments, mark))
    }

    /// Reads a segment. An open one loses its torn end, and gets its span.
    fn recover(&self, segment: &mut Segment) -> Frames {
        let frames = self.open(segment).and_then(|it| self.read(it, segment));
        let frames = frames.unwrap_or(Frames { is_damaged: true, ..Frames::default() });
        if frames.is_damaged {
            let file = self.path(segment);
            tracing::warn!(file = %file.display(), "skipped a damaged part of the event archive");
        }
        if segment.open_bytes.is_some() {
            frames.events().for_each(|it| segment.add(&it));
            segment.bytes = frames.end as u64;
        }
        frames
    }

    pub fn open(&self, segment: &Segment) -> io::Result<File> {
        File::open(self.path(segment))
    }

    /// Reads only the bytes that `segment` counts, since a write may be under way.
    pub fn read(&self, file: File, segment: &Segment) -> io::Result<Frames> {
        let mut bytes = Vec::new();
        file.take(segment.bytes.min(MAX_FILE)).read_to_end(&mut bytes)?;
        Ok(self.key.decode(self.cluster, &bytes))
    }

    /// Adds a frame to an open segment. It overwrites the rest of an earlier write that failed.
    pub fn append(&self, mut segment: Segment, mark: Mark, new: &[Event]) -> io::Result<Segment> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.dir)?;
        let mut options = File::options();
        options.write(true).create(true).truncate(false).mode(0o600);
        let file = options.open(self.path(&segment))?;
        let frame = self.key.encode(self.cluster, mark, new);
        file.write_all_at(&frame, segment.bytes)?;
        segment.bytes += frame.len() as u64;
        file.set_len(segment.bytes)?;
        for event in new {
            segment.add(event);
        }
        Ok(segment)
    }

    /// Writes the sealed copy of an open segment. The caller removes the open one.
    pub fn seal(&self, open: &Segment, mark: Mark) -> io::Result<Segment> {
        let frames = self.read(self.open(open)?, open)?;
        let mut events: Vec<_> = frames.events().collect();
        events.sort_by_key(Event::rank);
        let latest: BTreeMap<u64, Event<&str>> = events.into_iter().map(|it| (it.id, it)).collect();
        let mut events: Vec<_> = latest.into_values().collect();
        // Events of one object compress well next to each other.
        events.sort_by_key(|it| (it.namespace, it.name, it.rank()));
        let frame = self.key.encode(self.cluster, mark, &events);
        let span = events.iter().fold(Span::EMPTY, Span::with);
        let sealed = Segment { span, bytes: frame.len() as u64, open_bytes: None, ..*open };
        kogge_files::replace(&self.path(&sealed), &frame)?;
        Ok(sealed)
    }

    pub fn remove(&self, segment: &Segment) -> io::Result<()> {
        match fs::remove_file(self.path(segment)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    fn path(&self, segment: &Segment) -> PathBuf {
        self.dir.join(segment.file_name())
    }
}
