//! Collects the body of an answer, without the instances of a group that has too many. Pure.
//!
//! One answer lists many groups, so the size limit alone would let one group hide the others.

use kogge_provider::MAX_INSTANCES;

const START: &[u8] = b"<Instances>";
const END: &[u8] = b"</Instances>";

#[derive(Default)]
pub(crate) struct Body {
    pub bytes: Vec<u8>,
    /// The place of an open list of instances, and their number so far.
    list: Option<(usize, usize)>,
}

impl Body {
    /// A list that is too long becomes the element `DroppedInstances`, with its length.
    pub fn push(&mut self, chunk: &[u8]) {
        let Self { bytes, list } = self;
        // XML escapes `<` in a text, so a match is a tag.
        for piece in chunk.split_inclusive(|it| *it == b'>') {
            bytes.extend_from_slice(piece);
            match list {
                None if bytes.ends_with(START) => *list = Some((bytes.len() - START.len(), 0)),
                Some((start, count)) if bytes.ends_with(b"</InstanceId>") => {
                    *count += 1;
                    if (MAX_INSTANCES as usize) < *count {
                        bytes.truncate(*start);
                    }
                }
                Some((start, count)) if bytes.ends_with(END) => {
                    if (MAX_INSTANCES as usize) < *count {
                        bytes.truncate(*start);
                        bytes.extend(
                            format!("<DroppedInstances>{count}</DroppedInstances>").bytes(),
                        );
                    }
                    *list = None;
                }
                _ => {}
            }
        }
    }
}
