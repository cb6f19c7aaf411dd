package transport

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
)

func TestEachMessageHasANumberOfItsPackagesRange(t *testing.T) {
	ranges := map[string][2]uint16{
		"runtime/transport": {1, 99}, "actor": {1, 99}, "actors/controller": {100, 199}, "actors/broker": {200, 299},
		"actors/agent": {300, 399}, "actors/partition": {400, 499}, "runtime/internal/tunnel": {500, 599},
	}
	numbers, types := map[uint16]bool{}, map[reflect.Type]bool{}
	for _, m := range wire {
		if m.of == reflect.TypeFor[Probe]() {
			continue
		}
		if numbers[m.number] || types[m.of] {
			t.Errorf("%v with number %d is there twice", m.of, m.number)
		}
		numbers[m.number], types[m.of] = true, true
		path := m.of.PkgPath()
		if i := strings.Index(path, "sluice/"); i >= 0 {
			path = path[i+len("sluice/"):]
		} else {
			path = path[strings.LastIndexByte(path, '/')+1:]
		}
		if r, ok := ranges[path]; !ok || m.number < r[0] || m.number > r[1] {
			t.Errorf("%v has number %d; those of %s are %v", m.of, m.number, path, r)
		}
	}
}

// A message that cannot be sent as it is made would fail for the first time
// between two nodes.
func TestEachMessageCrossesWithZeroValues(t *testing.T) {
	c := newCodecs(wire)
	for _, m := range wire {
		v := reflect.New(m.of)
		switch x := v.Interface().(type) {
		case *watch:
			x.watcher = "w"
		case *unwatch:
			x.watcher = "w"
		case *terminated:
			x.who = "w"
		}
		for _, msg := range []any{v.Elem().Interface(), v.Interface()} {
			b, err := c.seal(nil, "to", "from", false, msg)
			if err != nil {
				t.Errorf("%T: %v", msg, err)
				continue
			}
			e, got, err := c.open(b)
			if err != nil || e.to != "to" || e.from != "from" || reflect.TypeOf(got) != reflect.TypeOf(msg) {
				t.Errorf("%T came as %T, %+v, %v", msg, got, e, err)
			}
		}
	}
}

func TestPartsMakeTheWholeAndAGapNothing(t *testing.T) {
	parts := func(id uint32, whole string, at ...int) (all [][]byte) {
		for i, from := range at {
			to := len(whole)
			if i+1 < len(at) {
				to = at[i+1]
			}
			all = append(all, piece{id, uint32(len(whole)), uint32(from)}.append([]byte(whole[from:to])))
		}
		return all
	}
	var j joint
	three := parts(1, "abcdef", 0, 2, 4)
	for i, p := range three {
		got, ok := j.add(p)
		if !ok || i < 2 && got != nil || i == 2 && string(got) != "abcdef" {
			t.Fatalf("part %d: %q, %v", i, got, ok)
		}
	}
	for name, frames := range map[string][][]byte{
		"a gap":          {three[0], three[2]},
		"no beginning":   {three[1]},
		"another's":      {three[0], parts(2, "abcdef", 0, 2)[1]},
		"more than said": {three[0], piece{1, 6, 2}.append([]byte("cdefg"))},
		"nothing":        {three[0], piece{1, 6, 2}.append(nil)},
		"too large":      {piece{1, frameMax + 1, 0}.append([]byte("a"))},
		"no part":        {three[0], []byte("a")},
	} {
		var j joint
		ok := true
		for _, f := range frames {
			_, ok = j.add(f)
		}
		if ok || len(j.buf) > 0 {
			t.Errorf("%s: taken, %d bytes are kept", name, len(j.buf))
		}
	}
}

func TestAGreetingComesAsItWasSaid(t *testing.T) {
	said := greeting{name: "n1", cluster: strings.Repeat("c", 300), leaving: true, hears: []heard{{2, 3, 4, 5, 6}, {7, 8, 9, 10, 11}}}
	got, err := readGreeting(said.append(nil))
	got.said, got.code = nil, nil
	said.cluster = said.cluster[:nameMax]
	if err != nil || !reflect.DeepEqual(got, said) {
		t.Errorf("said %+v, came %+v, %v", said, got, err)
	}
	b := said.append(nil)
	for n := range b {
		if _, err := readGreeting(b[:n]); err == nil {
			t.Errorf("%d of %d bytes are taken for the whole", n, len(b))
		}
	}
}

func TestAFramesTrailerIsReadBack(t *testing.T) {
	said := trailer{1, 2, 3, 4, 5, 6, 7, part}
	got, payload, err := split(said.append([]byte("payload")))
	if err != nil || got != said || !bytes.Equal(payload, []byte("payload")) {
		t.Errorf("said %+v, came %+v with %q, %v", said, got, payload, err)
	}
}
