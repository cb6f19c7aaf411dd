package journald

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

var someCursor = "__CURSOR=" + cursor{seqnum: 1}.String() + "\n"

func fieldsOf(list string) *fieldSet {
	return newFieldSet(topologies.SettingsOf(kinds.Source, "journald", map[string]string{"fields": list}))
}

func binaryField(name, content string) string {
	return name + "\n" + string(binary.LittleEndian.AppendUint64(nil, uint64(len(content)))) + content + "\n"
}

// decodeAll returns the bodies of the whole entries of input, and the error after them.
func decodeAll(input string) (bodies []string, err error) {
	slab := record.NewSlab(0)
	defer slab.Release()
	for d := newDecoder(strings.NewReader(input), fieldsOf("*")); ; {
		e, err := d.next()
		if err != nil {
			return bodies, err
		}
		appendEvent(slab, e)
		bodies = append(bodies, string(slab.Body(len(bodies))))
	}
}

func TestOutputThatEndsAnywhereYieldsOnlyWholeEntries(t *testing.T) {
	first := someCursor + "MESSAGE=one\n\n"
	input := first + someCursor + binaryField("MESSAGE", "t\n\nwo") + "A=b\n\n"
	for end := len(first); end < len(input); end++ {
		if got, err := decodeAll(input[:end]); !slices.Equal(got, []string{"one"}) || !errors.Is(err, io.EOF) {
			t.Fatalf("truncated after %d bytes: got %q, %v; want the first entry and EOF", end, got, err)
		}
	}
}

func TestADamagedEntryDoesNotLeakIntoTheNext(t *testing.T) {
	got, _ := decodeAll(someCursor + "MESSAGE=abandoned\n" + someCursor + "MESSAGE=next\n\n")
	if !slices.Equal(got, []string{"next"}) {
		t.Errorf("got %q, want only the next entry", got)
	}
}

func TestATextFieldMayEndAnywhereInTheBuffer(t *testing.T) {
	for size := readBytes - 16; size < readBytes+4; size++ {
		message := strings.Repeat("x", size)
		if got, _ := decodeAll(someCursor + "MESSAGE=" + message + "\n\n"); !slices.Equal(got, []string{message}) {
			t.Fatalf("a message of %d bytes did not arrive whole", size)
		}
	}
}

func TestAnEntryIsTruncatedAtItsLimits(t *testing.T) {
	large := strings.Repeat("x", headerBytesMax+1)
	d := newDecoder(strings.NewReader(someCursor+binaryField("A", large)+"MESSAGE="+large+"\n\n"+
		someCursor+binaryField("UNWANTED", large)+"A=b\n\n"+
		someCursor+strings.Repeat("A=b\n", valuesMax+1)+"\n"), fieldsOf("A"))
	for i, want := range []struct {
		bytes     int
		truncated bool
	}{{headerBytesMax + len(large), true}, {1, false}, {valuesMax, true}} {
		e, err := d.next()
		if err != nil {
			t.Fatal(err)
		}
		if len(e.data) != want.bytes || e.truncated != want.truncated {
			t.Errorf("entry %d keeps %d bytes, truncated %t; want %+v", i, len(e.data), e.truncated, want)
		}
	}
}

func FuzzDecoder(f *testing.F) {
	f.Add(someCursor + "MESSAGE=a\n" + binaryField("B", "\x00\n") + "\n")
	f.Add(someCursor + "MESSAGE\n\xff\xff\xff\xff\xff\xff\xff\xff")
	f.Fuzz(func(t *testing.T, input string) {
		bodies, _ := decodeAll(input)
		if n := len(strings.Join(bodies, "")); n > len(input) {
			t.Errorf("%d bytes of input made %d bytes of bodies", len(input), n)
		}
	})
}

func TestCursorsAreOrderedByWhatCanBeTrusted(t *testing.T) {
	current := id{9}
	last := cursor{seqnumID: id{1}, seqnum: 100, boot: id{1}, monotonic: 50, realtime: 1000, hash: 7}
	for name, c := range map[string]struct {
		cursor
		after bool
	}{
		"itself":                               {last, false},
		"read together with it":                {cursor{id{1}, 101, id{1}, 50, 1000, 1}, true},
		"the clock went back":                  {cursor{id{1}, 101, id{1}, 51, 1, 1}, true},
		"earlier, with the clock ahead":        {cursor{id{1}, 99, id{1}, 49, 9000, 1}, false},
		"later, in a user's file":              {cursor{id{2}, 1, id{1}, 51, 1, 1}, true},
		"earlier, in a user's file":            {cursor{id{2}, 900, id{1}, 49, 9000, 1}, false},
		"an earlier boot":                      {cursor{id{1}, 10, id{2}, 70, 10, 1}, false},
		"a later boot, with the clock behind":  {cursor{id{1}, 101, id{2}, 1, 10, 1}, true},
		"numbers used again after a power cut": {cursor{id{1}, 90, id{2}, 1, 2000, 1}, true},
		"the current boot, whatever it says":   {cursor{id{2}, 1, current, 1, 10, 1}, true},
	} {
		if got := c.cursor.after(last, current); got != c.after {
			t.Errorf("%s: after is %t", name, got)
		}
	}
	moved := last
	moved.seqnumID, moved.seqnum = id{2}, 5
	twin := last
	twin.seqnum++
	if !moved.same(last) || twin.same(last) {
		t.Errorf("same entry: moved to /var %t, want true; its twin in the same file %t, want false", moved.same(last), twin.same(last))
	}
}

func BenchmarkDecode(b *testing.B) {
	one := someCursor + "MESSAGE=" + strings.Repeat("x", 100) + "\nPRIORITY=6\n_PID=7\n_UID=9\n_HOSTNAME=web-1\n_SYSTEMD_UNIT=shop.service\nSYSLOG_IDENTIFIER=shop\n" +
		strings.Repeat("_SYSTEMD_OTHER=/system.slice/shop.service\n", 14) + "\n"
	const entries = 100
	batch := strings.Repeat(one, entries)
	input := strings.NewReader("")
	d := newDecoder(input, fieldsOf("_HOSTNAME _SYSTEMD_UNIT SYSLOG_IDENTIFIER _PID PRIORITY"))
	b.ReportAllocs()
	for b.Loop() {
		input.Reset(batch)
		slab := record.NewSlab(slabBytes)
		for range entries {
			e, err := d.next()
			if err != nil {
				b.Fatal(err)
			}
			appendEvent(slab, e)
		}
		slab.Release()
	}
}
