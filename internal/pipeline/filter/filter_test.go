package filter

import (
	"errors"
	"strings"
	"testing"
	"time"
)

var order = Record{
	Key: []byte("k7"), Value: []byte(`{"id": 9007199254740993, "level": "error", "items": [{"n": 1}, {"n": 5}], "s": " a,b "}`),
	Headers: []Header{{"host", []byte("web0")}, {"host", []byte("web1")}}, Partition: 3, Offset: 1 << 40, Timestamp: 1700000000000,
}

func TestMatch(t *testing.T) {
	for source, want := range map[string]bool{
		``:                       true,
		`headers.host == "web1"`: true,
		`headers.host == "web0"`: false,
		`headers.none == nil && !(headers.none matches "x")`:    true,
		`body contains "error" and value == body`:               true,
		`key in ["k7", "k8"] && partition in 1..3`:              true,
		`offset in 5..2000000000000 && timestamp > 1.6e12`:      true,
		`json.id == 9007199254740993`:                           true,
		`json.id == 9007199254740992`:                           false,
		`any(json.items, .n > 4) && 0 < len(json.items) < 3`:    true,
		`json.a?.b == nil && json.a?.Foo() == nil`:              true,
		`body not matches "(?i)ERROR"`:                          false,
		`uniq(split(trim(json.s, " "), ",")) == ["a", "b"]`:     true,
		`toJSON({a: json.items[0]}) == '{"a":{"n":1}}'`:         true,
		`timestamp > (now() - duration("5m")).UnixMilli()`:      false,
		`(json.items | map(.n) | sum()) == 6 && -partition < 0`: true,
	} {
		f, err := Compile(source)
		if err != nil {
			t.Errorf("%s: %v", source, err)
			continue
		}
		if got, err := f.Match(&order); got != want || err != nil {
			t.Errorf("%s = %v, %v; want %v", source, got, err, want)
		}
	}
}

func TestCompileErrorsHaveAPlace(t *testing.T) {
	doubling := "1"
	for range 40 {
		doubling = "(0 < " + doubling + " < 2 ? 1 : 0)"
	}
	for source, want := range map[string]string{
		`body == "é" && hots == 1`:        "text needs quotes), at character 16 ",
		`body contains`:                   "at character 13 ",
		`body`:                            "not true or false",
		`body matches "("`:                "missing closing ): `(`, at character 14 ",
		`body matches key`:                "pattern in quotes, at character 14 ",
		`body matches "(abcdef){1000}"`:   "more than 2000 elements",
		`$env.body == ""`:                 "not available, at character 1 ",
		strings.Repeat(" ", 5000) + "1>0": "longer than 4 KiB",
		doubling + " == 1":                "more than 1000 terms",
	} {
		var e *Error
		if _, err := Compile(source); !errors.As(err, &e) || !strings.Contains(e.Error(), want) {
			t.Errorf("%.50s: %v; want %q", source, err, want)
		}
	}
}

func TestARecordThatDoesNotFitIsNoLimit(t *testing.T) {
	f, _ := Compile(`true && json.level == "error"`)
	var e *Error
	if _, err := f.Match(&Record{Value: []byte("plain")}); !errors.As(err, &e) || e.Position != 9 || errors.Is(err, ErrLimit) {
		t.Errorf("got %v", err)
	}
	if ok, err := f.Match(&order); !ok || err != nil {
		t.Errorf("the next record: %v, %v", ok, err)
	}
}

func TestLimits(t *testing.T) {
	large := Record{Value: []byte("[" + strings.Repeat(`0,     `, 1<<20) + "0]")}
	for _, source := range []string{
		`len(1..2000000000) > 0`,
		`repeat(body, 1000) == ""`,
		`replace(body, "0", body) == ""`,
		`let r = 1..1000; any(r, any(r, any(r, false)))`,
		`let a = reduce(1..60, [#acc, #acc], body); a == a`,
		`string(map(1..1000, body)) == ""`,
		`len(split(body, "")) > 0`,
		`trim(body, body) == ""`,
		`len(uniq(map(1..5000, [#]))) > 0`,
		`len(json) > 0`,
	} {
		f, err := Compile(source)
		if err != nil {
			t.Fatalf("%s: %v", source, err)
		}
		if _, err := f.Match(&large); !errors.Is(err, ErrLimit) {
			t.Errorf("%s: %v", source, err)
		}
	}
}

func TestAPatternStopsAtTheDeadline(t *testing.T) {
	p, err := compilePattern(`[ab]{900}c`)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.match(strings.Repeat("a", 10<<20), &budget{}); !errors.Is(err, errTime) {
		t.Errorf("got %v", err)
	}
	if got, err := p.match(strings.Repeat("x", 5000)+strings.Repeat("a", 900)+"c", &budget{deadline: time.Now().Add(time.Hour)}); got != true || err != nil {
		t.Errorf("in time: %v, %v", got, err)
	}
}

func BenchmarkMatch(b *testing.B) {
	for name, source := range map[string]string{"header": `headers.host == "web1"`, "pattern": `body matches "err(or)?"`, "json": `json.level == "error"`} {
		b.Run(name, func(b *testing.B) {
			f, _ := Compile(source)
			for b.Loop() {
				if ok, err := f.Match(&order); !ok {
					b.Fatal(err)
				}
			}
		})
	}
}
