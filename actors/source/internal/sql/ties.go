package sql

import (
	"encoding/binary"
	"hash/fnv"
	"strings"
)

// rowHashes are the 64-bit FNV-1a hashes of the bodies of rows that share a key. They tell
// a row that comes later with that key from those that were emitted.
type rowHashes []byte

const (
	hashBytes = 8
	// storedHashesMax keeps the checkpoints of all channels within one transaction of the store.
	storedHashesMax = 4096
)

func (p *page) body(i int) []byte { return p.text[p.start(i):p.rows[i].end] }

func (p *page) hashes(from, to int) rowHashes {
	hashes, h := make(rowHashes, 0, (to-from)*hashBytes), fnv.New64a()
	for i := from; i < to; i++ {
		h.Reset()
		_, _ = h.Write(p.body(i)) // it cannot fail
		hashes = h.Sum(hashes)
	}
	return hashes
}

// lastHashes covers the rows of [from, to) that have the last one's key.
func (p *page) lastHashes(from, to int) rowHashes {
	first := to - 1
	for first > from && mayTie(p.rows[first-1].key, p.rows[to-1].key) {
		first--
	}
	return p.hashes(first, to)
}

// emittedRows counts the rows of the last page, until the server has said which of them tie
// with the position. Its collation may differ from mayTie in both directions.
type emittedRows map[keyedHash]int

type keyedHash struct{ key, hash string }

func (p *page) keyedHash(i int) keyedHash { return keyedHash{p.rows[i].key, string(p.hashes(i, i+1))} }

// emittedRows is nil where mayTie is exact.
func (p *page) emittedRows() emittedRows {
	if ordered(p.rows[len(p.rows)-1].key, p.keyType) {
		return nil
	}
	rows := emittedRows{}
	for i := range p.rows {
		rows[p.keyedHash(i)]++
	}
	return rows
}

// among returns the hashes of those whose key is in ties.
func (e emittedRows) among(ties *page) rowHashes {
	tied := map[string]bool{}
	for _, r := range ties.rows {
		tied[r.key] = true
	}
	seen := rowHashes{}
	for row, count := range e {
		if tied[row.key] {
			seen = append(seen, strings.Repeat(row.hash, count)...)
		}
	}
	return seen
}

// added returns the rows of ties that seen lacks, and the hashes of all. If there are as many
// rows as before, one that differs was updated and is not new, unless seen is of mixed keys.
// A nil seen is from a checkpoint without hashes, whose rows count as emitted.
func (seen rowHashes) added(ties *page, mixed bool) (late page, now rowHashes) {
	now = ties.hashes(0, len(ties.rows))
	if seen == nil || len(seen) == len(now) && !mixed {
		return late, now
	}
	left := map[uint64]int{}
	for i := 0; i+hashBytes <= len(seen); i += hashBytes {
		left[binary.BigEndian.Uint64(seen[i:])]++
	}
	for i, r := range ties.rows {
		hash := binary.BigEndian.Uint64(now[i*hashBytes:])
		if left[hash]--; left[hash] < 0 {
			late.text = append(late.text, ties.body(i)...)
			late.rows = append(late.rows, row{len(late.text), r.key})
		}
	}
	return late, now
}
