//! The keys below the prefix, and reads and writes of records with their chunks.
//!
//! | key | value |
//! |---|---|
//! | `head` | the head |
//! | `o/KEY` | a record |
//! | `c/POSITION-UUID/NUMBER/KEY` | a chunk, for a commit that expects the head at that position |
//! | `r/NAME` | the note of a replica |

use bytes::Bytes;
use kogge_store::Key;
use uuid::Uuid;

use crate::{
    members::{Failure, Members},
    value::{self, CHUNK},
    wire::{self, KeyValue, Op, Range, RangeAnswer, Txn, TxnAnswer},
};

const PAGE: i64 = 1000;

impl Members {
    pub fn key(&self, rest: &str) -> String {
        format!("{}/{rest}", self.config.prefix)
    }

    pub fn head_key(&self) -> Bytes {
        self.key("head").into()
    }

    pub fn record_key(&self, key: &str) -> Bytes {
        self.key(&format!("o/{key}")).into()
    }

    /// Returns a pair, and the revision of the read.
    pub async fn get(&self, key: Bytes) -> Result<(Option<KeyValue>, i64), Failure> {
        let mut answer: RangeAnswer = self.call(wire::RANGE, &Range::one(key)).await?;
        Ok((answer.pairs.pop(), wire::revision(answer.header.as_ref())))
    }

    /// Reads a range in pages of one revision.
    pub async fn list(&self, mut range: Range) -> Result<Vec<KeyValue>, Failure> {
        let mut all: Vec<KeyValue> = Vec::new();
        range.limit = PAGE;
        loop {
            let page: RangeAnswer = self.call_large(wire::RANGE, &range).await?;
            all.extend(page.pairs);
            let Some(last) = all.last().filter(|_| page.more) else { return Ok(all) };
            range.key = [&last.key[..], &[0]].concat().into();
            if range.revision == 0 {
                range.revision = wire::revision(page.header.as_ref());
            }
        }
    }

    /// Carries out one operation without a condition.
    pub async fn write(&self, op: Op) -> Result<(), Failure> {
        let txn = Txn { success: vec![op], ..Txn::default() };
        self.call::<TxnAnswer>(wire::TXN, &txn).await.map(drop)
    }

    /// Returns the operation that stores a record. Writes its chunks first, if it needs any.
    pub async fn put_record(&self, position: u64, key: &str, record: &[u8]) -> Result<Op, Failure> {
        let mut value = value::pack(record);
        if value.len() > CHUNK {
            let id = format!("{position}-{}", Uuid::new_v4().simple());
            for (number, chunk) in value.chunks(CHUNK).enumerate() {
                let key = self.key(&format!("c/{id}/{number:04}/{key}"));
                self.write(Op::put(key.into(), value.slice_ref(chunk))).await?;
            }
            value = value::pointer(&id);
        }
        Ok(Op::put(self.record_key(key), value))
    }

    /// Reads the record in a pair, as it was at a revision.
    pub async fn record(&self, pair: KeyValue, revision: i64) -> Result<(Key, Bytes), Failure> {
        let key =
            String::from_utf8_lossy(pair.key.get(self.record_key("").len()..).unwrap_or_default())
                .into();
        let mut value = pair.value;
        if let Some(id) = value::chunk_id(&value) {
            let chunks = self
                .list(Range { revision, ..Range::below(&self.key(&format!("c/{id}/"))) })
                .await?;
            value = chunks.iter().map(|it| &it.value[..]).collect::<Vec<_>>().concat().into();
        }
        // The store reports an empty record as damaged.
        Ok((key, value::unpack(&value).unwrap_or_default()))
    }

    /// Deletes the chunks that no record names, and that no commit can name any more.
    pub async fn delete_unused_chunks(&self) -> Result<(), Failure> {
        let Some(head) = self.get(self.head_key()).await?.0 else { return Ok(()) };
        let prefix = self.key("c/");
        for chunk in self.list(Range { keys_only: true, ..Range::below(&prefix) }).await? {
            let name = String::from_utf8_lossy(&chunk.key[prefix.len()..]);
            let [id, _, key] = name.splitn(3, '/').collect::<Vec<_>>()[..] else { continue };
            let position =
                id.split_once('-').and_then(|(position, _)| position.parse::<i64>().ok());
            if position.is_none_or(|it| head.mod_revision <= it) {
                continue;
            }
            let (record, _) = self.get(self.record_key(key)).await?;
            if record.is_none_or(|it| value::chunk_id(&it.value) != Some(id)) {
                self.write(Op::delete(chunk.key.clone())).await?;
            }
        }
        Ok(())
    }
}
