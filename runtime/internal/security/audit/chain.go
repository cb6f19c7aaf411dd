package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
	"unicode"
	"unicode/utf16"
)

// entry is a line without its hash.
type entry struct {
	Seq  uint64    `json:"seq"`
	Time time.Time `json:"time"`
	Node string    `json:"node,omitempty"`
	Event
	// Count is set where the line stands for that many events without a line of their own.
	Count uint64 `json:"count,omitempty"`
	Prev  string `json:"prev"` // the hash of the line before; "" where Seq is 1
}

const (
	linePrefix = `{"seq":`
	hashField  = `,"hash":"`
	// lineMax is above the longest line, in which every byte of every text is escaped.
	lineMax = 256 << 10
)

// head is the last line of a chain.
type head struct {
	seq  uint64
	hash string
}

// extend appends e's line to buf and makes it the head. The hash covers the line's bytes
// before hashField, so verifying needs no canonical form of JSON.
func (h *head) extend(buf []byte, e entry) []byte {
	e.Seq, e.Prev = h.seq+1, h.hash
	object, _ := json.Marshal(e) // strings, numbers and the present time
	start := len(buf)
	for _, r := range string(object[:len(object)-1]) {
		if unicode.IsGraphic(r) {
			buf = append(buf, string(r)...)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) { // JSON leaves some that terminals interpret
			buf = fmt.Appendf(buf, `\u%04x`, unit)
		}
	}
	h.seq, h.hash = e.Seq, hashOf(buf[start:])
	return append(buf, hashField+h.hash+"\"}\n"...)
}

func hashOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// parseLine checks a line, without its newline, against its own hash.
func parseLine(line []byte) (entry, head, error) {
	var e entry
	at := bytes.LastIndex(line, []byte(hashField))
	if at < 0 || json.Unmarshal(line, &e) != nil || e.Seq == 0 {
		return e, head{}, errors.New("not a line of an audit log")
	}
	hash := hashOf(line[:at])
	if string(line[at:]) != hashField+hash+`"}` {
		return e, head{}, errors.New("the line does not match its hash: it was modified")
	}
	return e, head{e.Seq, hash}, nil
}

// stream is a chain on a writer. It starts at 1.
type stream struct {
	w    io.Writer
	head head
}

// append writes line by line, since the node's log may share the writer.
func (s *stream) append(entries []entry, _ bool) error {
	for _, e := range entries {
		next := s.head
		if _, err := s.w.Write(next.extend(nil, e)); err != nil {
			return err
		}
		s.head = next
	}
	return nil
}

func (s *stream) close() error { return nil }
