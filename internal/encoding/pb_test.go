package encoding_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// The encodings are the examples of protobuf's encoding guide.
func TestKnownEncodings(t *testing.T) {
	for want, got := range map[string]pb.Builder{
		"\x08\x96\x01":         pb.Builder{}.Uint(1, 150),
		"\x12\x07testing":      pb.Builder{}.String(2, "testing"),
		"\x1a\x03\x08\x96\x01": pb.Builder{}.Message(3, pb.Builder{}.Uint(1, 150)),
		"\x08\x03":             pb.Builder{}.Sint(1, -2),
		"\x08\x00":             pb.Builder{}.Bool(1, false),
	} {
		if string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	b := pb.Builder{}.Int(1, -7).Sint(2, -7).Fixed32(3, 9).Fixed64(4, 1<<40).String(5, "a").String(5, "b").
		Message(6, pb.Builder{}.Bool(1, true)).Uint(7, 1).Bytes(7, []byte{2, 3})
	m, rest, err := pb.ParseDelimited(append(b.Delimited(nil), "rest"...))
	if err != nil || !bytes.Equal(rest, []byte("rest")) {
		t.Fatalf("rest %q, error %v", rest, err)
	}
	if m.Int(1) != -7 || m.Sint(2) != -7 || m.Uint(3) != 9 || m.Uint(4) != 1<<40 || m.String(5) != "b" ||
		!slices.Equal(m.Strings(5), []string{"a", "b"}) || !m.Messages(6)[0].Bool(1) ||
		!slices.Equal(m.Uints(7), []uint64{1, 2, 3}) || m.Has(8) || m.Message(8).Has(1) || m.Err() != nil {
		t.Errorf("parsed as %+v", m)
	}
}

func TestMalformedMessagesAreReported(t *testing.T) {
	if _, err := pb.Parse([]byte("\x12\x07test")); err == nil {
		t.Error("a truncated field was accepted")
	}
	m, err := pb.Parse(pb.Builder{}.Message(1, pb.Builder{}.String(1, "\x12\x07test")))
	if err != nil {
		t.Fatal(err)
	}
	if m.Message(1).Message(1).Has(2) || m.Err() == nil {
		t.Error("a truncated nested field was accepted")
	}
}
