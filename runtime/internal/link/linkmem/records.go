package linkmem

import (
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
)

// SizeOf estimates the memory of decoded records.
func SizeOf(records []*kgo.Record) (bytes int) {
	for _, r := range records {
		bytes += int(unsafe.Sizeof(*r)) + len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			bytes += int(unsafe.Sizeof(h)) + len(h.Key) + len(h.Value)
		}
	}
	return bytes
}
