package records

import (
	"bytes"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/runtime/admin"
)

// sizes say how much of a record is kept.
type sizes struct{ key, value, header, headers int }

var (
	previewSizes = sizes{key: 256, value: 2 << 10, header: 128, headers: 16}
	detailSizes  = sizes{key: 16 << 10, value: 256 << 10, header: 4 << 10, headers: 256}
	wholeSizes   = sizes{key: math.MaxInt, value: math.MaxInt, header: math.MaxInt, headers: headersMax}
)

// recordOverhead is roughly what a Record, or a header, takes besides its bytes.
const recordOverhead = 128

// copyOf returns r within the sizes, and the memory that it takes.
func (s sizes) copyOf(r *filter.Record) (to admin.Record, memory int) {
	memory = recordOverhead
	keep := func(b []byte, most int) *admin.RecordBytes {
		memory += min(len(b), most)
		return bytesOf(b, most)
	}
	to = admin.Record{Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp, Key: keep(r.Key, s.key), Value: keep(r.Value, s.value)}
	for _, h := range r.Headers[:min(len(r.Headers), s.headers)] {
		key := h.Key
		if len(key) > s.header {
			key = strings.ToValidUTF8(key[:s.header], "") + "…"
		}
		memory += recordOverhead + len(key)
		to.Headers = append(to.Headers, admin.RecordHeader{Key: key, Value: keep(h.Value, s.header)})
	}
	return to, memory
}

func bytesOf(b []byte, most int) *admin.RecordBytes {
	if b == nil {
		return nil
	}
	to := &admin.RecordBytes{Size: len(b), Truncated: len(b) > most}
	limit := min(len(b), most)
	whole := limit // without the character that the limit splits
	for to.Truncated && whole > 0 && whole > limit-utf8.UTFMax && !utf8.RuneStart(b[whole]) {
		whole--
	}
	if (whole > 0 || limit == 0) && isText(b[:whole]) {
		to.Text = string(b[:whole])
	} else {
		to.Base64 = bytes.Clone(b[:limit])
	}
	return to
}

// isText allows a few control characters, such as the colors in a log line.
func isText(b []byte) bool {
	controls := 0
	for _, c := range b {
		switch {
		case c == 0:
			return false
		case c < ' ' && c != '\t' && c != '\n' && c != '\r':
			controls++
		}
	}
	return controls*4 <= len(b) && utf8.Valid(b)
}

// rawBytes returns the bytes; nil for null.
func rawBytes(b *admin.RecordBytes) []byte {
	switch {
	case b == nil:
		return nil
	case len(b.Base64) > 0:
		return b.Base64
	}
	return []byte(b.Text)
}
