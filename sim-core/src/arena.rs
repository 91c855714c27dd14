//! An arena allocator for in-flight packets, with power-of-two size classes and LIFO free lists.
//!
//! A packet is an opaque slice of 64-bit words; `pool/packet.rs` defines the encoding. The most
//! recently freed block is reused first, because it is likely still in the CPU cache. The arena
//! stops allocating once it has enough blocks.

/// Smallest block, in words.
const MIN_BLOCK_WORDS: usize = 4;
/// Number of size classes: the largest block holds 2^15 words.
const SIZE_CLASSES: usize = 14;
/// Flag in the length word that marks a packet as a duplicate created by the network.
const DUPLICATE_BIT: u64 = 1 << 32;

/// A handle to a block of words in the arena.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Block {
    /// Index of the block's first word, in units of the smallest block size.
    pub offset: u32,
}

/// Storage for all blocks, used and free.
#[derive(Debug, Default)]
pub struct Arena {
    words: Vec<u64>,
    /// Offsets of free blocks, by size class.
    free_lists: [Vec<u32>; SIZE_CLASSES],
    used_blocks: usize,
}

#[inline]
const fn size_class(words: usize) -> usize {
    if words <= MIN_BLOCK_WORDS {
        return 0;
    }
    words.div_ceil(MIN_BLOCK_WORDS).next_power_of_two().trailing_zeros() as usize
}

impl Arena {
    /// Copies a packet into a free block, prefixed with a length word.
    #[expect(clippy::inline_always, reason = "a call takes as long as copying a ping")]
    #[inline(always)]
    pub fn alloc(&mut self, words: &[u64]) -> Block {
        let needed = words.len() + 1;
        let class = size_class(needed);
        let offset = if let Some(offset) = self.free_lists[class].pop() {
            offset
        } else {
            let offset = (self.words.len() / MIN_BLOCK_WORDS) as u32;
            self.words.resize(self.words.len() + (MIN_BLOCK_WORDS << class), 0);
            offset
        };
        let first = offset as usize * MIN_BLOCK_WORDS;
        let block = &mut self.words[first..first + needed];
        if let &[a, b, c] = words {
            // Copy a bare ping or ack, by far the most common packet, without a function call.
            block.copy_from_slice(&[3, a, b, c]);
        } else {
            block[0] = words.len() as u64;
            block[1..].copy_from_slice(words);
        }
        self.used_blocks += 1;
        Block { offset }
    }

    /// Returns the packet stored in a block.
    #[inline]
    pub fn get(&self, block: Block) -> &[u64] {
        let first = block.offset as usize * MIN_BLOCK_WORDS;
        let len = self.words[first] as u32 as usize;
        &self.words[first + 1..=first + len]
    }

    /// Marks the packet in a block as a duplicate created by the network.
    pub fn mark_duplicate(&mut self, block: Block) {
        self.words[block.offset as usize * MIN_BLOCK_WORDS] |= DUPLICATE_BIT;
    }

    /// Returns whether the packet in a block is marked as a duplicate.
    pub fn is_duplicate(&self, block: Block) -> bool {
        self.words[block.offset as usize * MIN_BLOCK_WORDS] & DUPLICATE_BIT != 0
    }

    /// Hints that a block will be read soon.
    #[inline]
    pub fn prefetch(&self, block: Block) {
        wavetank_protocol::prefetch::prefetch(
            &self.words,
            block.offset as usize * MIN_BLOCK_WORDS,
            1,
        );
    }

    /// Frees a block.
    #[inline]
    pub fn free(&mut self, block: Block) {
        let len = self.words[block.offset as usize * MIN_BLOCK_WORDS] as u32 as usize;
        self.free_lists[size_class(len + 1)].push(block.offset);
        self.used_blocks -= 1;
    }

    /// Returns all words in the arena, including those in free blocks.
    pub fn words(&self) -> &[u64] {
        &self.words
    }

    /// Returns the number of blocks in use.
    pub fn used_blocks(&self) -> usize {
        self.used_blocks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_keep_their_contents_and_are_reused() {
        let mut arena = Arena::default();
        let a = arena.alloc(&[1, 2, 3]);
        let long: Vec<u64> = (0..100).collect();
        let b = arena.alloc(&long);
        assert_eq!((arena.get(a), arena.get(b)), (&[1, 2, 3][..], &long[..]));
        arena.free(a);
        let c = arena.alloc(&[9]);
        assert_eq!((a, arena.get(c), arena.used_blocks()), (c, &[9][..], 2));
    }
}
