package standin

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"

	"github.com/twmb/avro/ocf"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// decoder returns the whole events of a file. It stops silently at anything else, since the
// file may be open or torn; events behind real damage then count as lost, as they are.
type decoder func(data []byte) []Arrival

func decodeText(data []byte) (all []Arrival) {
	for line := range strings.Lines(string(data)) {
		if body, whole := strings.CutSuffix(line, "\n"); whole {
			all = append(all, Arrival{Body: body})
		}
	}
	return all
}

// decodeHeaderAndText reads "{a=1, b=2} body".
func decodeHeaderAndText(data []byte) []Arrival {
	all := decodeText(data)
	for i := range all {
		a := &all[i]
		head, body, ok := strings.Cut(a.Body, "} ")
		if !ok || !strings.HasPrefix(head, "{") {
			continue
		}
		a.Body, a.Headers = body, map[string]string{}
		last := ""
		for pair := range strings.SplitSeq(head[1:], ", ") {
			if name, value, ok := strings.Cut(pair, "="); ok {
				last, a.Headers[name] = name, value
			} else if last != "" { // the format does not escape a comma in a value
				a.Headers[last] += ", " + pair
			}
		}
	}
	return all
}

func decodeAvroEvents(data []byte) (all []Arrival) {
	r, err := ocf.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil
	}
	defer func() { _ = r.Close() }()
	for {
		var e struct {
			Headers map[string]string `avro:"headers"`
			Body    []byte            `avro:"body"`
		}
		e.Headers = map[string]string{}
		if r.Decode(&e) != nil {
			return all
		}
		all = append(all, Arrival{Body: string(e.Body), Headers: e.Headers})
	}
}

func gunzipped(inner decoder) decoder {
	return func(data []byte) []Arrival {
		r, err := compression.OpenGzip(bytes.NewReader(data))
		if err != nil {
			return nil
		}
		plain, _ := io.ReadAll(r)
		return inner(plain)
	}
}

// decodeSequenceFile reads Hadoop's SequenceFile without compression and metadata.
func decodeSequenceFile(data []byte) (all []Arrival) {
	const magic, flagsAndMetadata, syncSize, syncMark = 4, 6, 16, 0xffffffff
	take := func(n int) []byte {
		if n > len(data) {
			data = nil
			return nil
		}
		taken := data[:n]
		data = data[n:]
		return taken
	}
	className := func() []byte {
		if size := take(1); size != nil {
			return take(int(size[0]))
		}
		return nil
	}
	take(magic)
	className() // of the keys
	text := bytes.HasSuffix(className(), []byte(".Text"))
	take(flagsAndMetadata + syncSize)
	for len(data) >= 8 {
		size := binary.BigEndian.Uint32(take(4))
		if size == syncMark {
			take(syncSize)
			continue
		}
		keySize := binary.BigEndian.Uint32(take(4))
		pair := take(int(size))
		if int(keySize) >= len(pair) {
			break
		}
		value, lengthSize := pair[keySize:], 4
		if text { // Hadoop's variable-length integer
			lengthSize = 1 + max(0, -112-int(int8(value[0])))
		}
		all = append(all, Arrival{Body: string(value[min(lengthSize, len(value)):])})
	}
	return all
}
