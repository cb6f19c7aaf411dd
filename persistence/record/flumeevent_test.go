package record_test

import (
	"maps"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// What Flume's own classes write: one header h=v and the body "hi".
var flumeEvent = []byte{2, 2, 'h', 2, 'v', 0, 4, 'h', 'i'}

func TestAFlumeEventIsReadAndWrittenAsFlumeDoes(t *testing.T) {
	s := record.NewSlab(100)
	defer s.Release()
	i, err := s.AddFlumeEvent(flumeEvent)
	if err != nil {
		t.Fatal(err)
	}
	if h, _ := s.Header(i, "h"); string(h) != "v" || string(s.Body(i)) != "hi" {
		t.Fatalf("header %q, body %q", h, s.Body(i))
	}
	if got := s.AppendFlumeEvent(nil, i); string(got) != string(flumeEvent) {
		t.Fatalf("written %v, want %v", got, flumeEvent)
	}
	sized := []byte{1, 8, 2, 'h', 2, 'v', 0, 0} // the other form of a block, and no body
	if i, err = s.AddFlumeEvent(sized); err != nil || len(s.Body(i)) != 0 {
		t.Fatalf("a block with its size: %v", err)
	}
}

func TestAnArrayOfFlumeEventsIsReadWhereItLies(t *testing.T) {
	s := record.NewSlab(100)
	defer s.Release()
	array := append([]byte{9}, 4)          // what came before; a block of two
	array = append(array, flumeEvent...)   //
	array = append(array, 0, 2, 'b')       // without headers
	array = append(array, 1, 6, 0, 2, 'c') // a block of one, with its size
	array = append(array, 0, 'r', 'e', 's', 't')
	s.Advance(copy(s.Tail(len(array)), array))
	end, err := s.MarkFlumeEvents(1)
	if err != nil || string(s.Buffer()[end:]) != "rest" || s.Len() != 3 {
		t.Fatalf("%d records, the array ends at %d of %d: %v", s.Len(), end, len(array), err)
	}
	if h, _ := s.Header(0, "h"); string(h) != "v" || string(s.Body(0))+string(s.Body(1))+string(s.Body(2)) != "hibc" {
		t.Errorf("header %q, bodies %q %q %q", h, s.Body(0), s.Body(1), s.Body(2))
	}
	cut := s.Buffer()[1:5]
	s.Advance(copy(s.Tail(len(cut)), cut))
	if _, err := s.MarkFlumeEvents(len(array)); err == nil || s.Len() != 3 {
		t.Errorf("an array that is cut off: %v, %d records", err, s.Len())
	}
}

func TestAHeaderThatComesTwiceIsTheLast(t *testing.T) {
	s := record.NewSlab(100)
	defer s.Release()
	i, err := s.AddFlumeEvent([]byte{4, 2, 'h', 2, 'v', 2, 'h', 2, 'w', 0, 0})
	if got := collect(s, i); err != nil || len(got) != 1 || got["h"] != "w" {
		t.Errorf("%v, %v", got, err)
	}
	s.DropHeader(i, "h")
	if s.HasHeaders(i) {
		t.Error("one of the two is left")
	}
}

func TestWhatTakesMemoryBesideItsBytesIsBounded(t *testing.T) {
	tier.Medium(t)
	s := record.NewSlab(100)
	defer s.Release()
	events := append([]byte{0x80, 0x80, 0x80, 0x80, 1}, make([]byte, 1<<25)...) // 2^27 / 2 of them
	s.Advance(copy(s.Tail(len(events)), events))
	if _, err := s.MarkFlumeEvents(0); err == nil || s.Len() != 0 {
		t.Errorf("%d events: %v", s.Len(), err)
	}
	headers := []byte{0xd2, 0x0f} // 1001
	for range 1001 {
		headers = append(headers, 2, 'h', 0)
	}
	if _, err := s.AddFlumeEvent(append(headers, 0, 0)); err == nil || s.Len() != 0 {
		t.Errorf("1001 headers: %v", err)
	}
}

func FuzzFlumeEvent(f *testing.F) {
	f.Add(flumeEvent)
	f.Add([]byte{0, 0})
	f.Add([]byte{1, 8, 2, 'h', 2, 'v', 0, 0})
	f.Add([]byte{254, 255, 255, 255, 255, 255, 255, 255, 255, 1, 2})
	f.Fuzz(func(t *testing.T, value []byte) {
		s := record.NewSlab(len(value))
		defer s.Release()
		i, err := s.AddFlumeEvent(value)
		if err != nil {
			if s.Len() != 0 {
				t.Fatal("a bad event left a record")
			}
			return
		}
		again := record.NewSlab(len(value))
		defer again.Release()
		j, err := again.AddFlumeEvent(s.AppendFlumeEvent(nil, i))
		if err != nil || string(again.Body(j)) != string(s.Body(i)) {
			t.Fatalf("written and read again: %v", err)
		}
		if !maps.EqualFunc(collect(s, i), collect(again, j), func(a, b string) bool { return a == b }) {
			t.Fatalf("headers %v, then %v", collect(s, i), collect(again, j))
		}
	})
}

func collect(s *record.Slab, i int) map[string]string {
	m := map[string]string{}
	for k, v := range s.Headers(i) {
		m[k] = string(v)
	}
	return m
}
