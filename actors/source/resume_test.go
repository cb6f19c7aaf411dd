package source_test

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

// chainOf makes the settings of interceptors that are written as NAME=TYPE,KEY:VALUE,…
func chainOf(text string) map[string]string {
	conf := map[string]string{}
	for one := range strings.FieldsSeq(text) {
		name, rest, _ := strings.Cut(one, "=")
		conf["interceptors"] += " " + name
		for property := range strings.SplitSeq("type:"+rest, ",") {
			key, value, _ := strings.Cut(property, ":")
			conf["interceptors."+name+"."+key] = value
		}
	}
	return conf
}

func (s *stage) letters(t *testing.T) (letters []deadletter.Letter) {
	text, err := os.ReadFile(s.lettersFile())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		letters = append(letters, deadletter.Decode(line))
	}
	return letters
}

// through runs a source with the chain, which gets the bodies and then redrives the letters.
func through(t *testing.T, chain string, bodies []string, redriven ...deadletter.Letter) (delivered []string, letters []deadletter.Letter, err error) {
	onStage(t, func(t *testing.T, s *stage) {
		c := s.fileChannel("c1", 10)
		r := s.intercepting(chainOf(chain), c, bodies...)
		defer s.halt(r)
		if len(redriven) > 0 {
			d, startErr := r.Redriver(t.Context())
			if startErr != nil {
				t.Fatal(startErr)
			}
			defer d.Close()
			err = d.Send(redriven)
		}
		k := s.Sink("k1", c)
		defer k.Close()
		delivered = k.TakeAll(int(s.Inspect(c).Held), 10)
		letters = s.letters(t)
	})
	return delivered, letters, err
}

const (
	hashing = "redact,fields:user,mode:hash,hash.secret:0123456789abcdef"
	marking = "search_replace,searchPattern:ann,replaceString:ann!" // shows how often it has run
	broken  = "expr,filter:int(body)>0"
	fixed   = "expr,filter:true"
	event   = `{"user":"ann","pin":"1234"}`
)

// The letter is written under one chain and redriven under another, with the result of a new event.
func TestARedrivenLetterPassesEachInterceptorOnce(t *testing.T) {
	const line, badParse, goodParse = "user=ann status=200", "parse,format:nginx", "parse,format:logfmt"
	for name, c := range map[string]struct {
		body, before, after string
		alsoWithoutChain    bool // as an earlier release has stored it
	}{
		"only the rejecter changes":  {event, "a=" + hashing + " b=" + broken, "a=" + hashing + " b=" + fixed, true},
		"the rejecter is renamed":    {event, "a=" + hashing + " b=" + broken, "a=" + hashing + " c=" + fixed, true},
		"the rejecter is removed":    {event, "a=" + marking + " b=" + broken, "a=" + marking, true},
		"one is inserted in front":   {event, "a=" + marking + " b=" + broken, "n=redact,fields:pin a=" + marking + " b=" + fixed, true},
		"masking follows":            {event, "b=" + broken + " a=" + hashing, "b=" + fixed + " a=" + hashing, true},
		"a name now means masking":   {event, "i1=timestamp i2=" + broken, "i1=redact,fields:pin i2=timestamp i3=" + fixed, true},
		"all are renamed":            {event, "a=" + hashing + " b=" + broken, "x=" + hashing + " y=" + fixed, false},
		"all are renumbered":         {event, "i1=" + marking + " i2=" + broken, "i1=redact,fields:pin i2=" + marking + " i3=" + fixed, false},
		"a passed one masks more":    {event, "a=redact,fields:user b=" + broken, "a=redact,fields:user;pin b=" + fixed, false},
		"a passed parse is replaced": {line, "p=" + goodParse + " b=" + broken, "q=" + goodParse + ",types.status:int b=" + fixed, true},
		"a line is hashed after all": {line, "p=" + badParse + ",onInvalid:deadletter a=" + hashing, "p=" + goodParse + " a=" + hashing, true},
		"redact rejects the line":    {line, "p=" + badParse + " a=" + hashing, "p=" + goodParse + " a=" + hashing, false},
		"a marked line is parsed":    {line, "p=" + badParse + " b=" + broken + " a=" + hashing, "p=" + goodParse + " b=" + fixed + " a=" + hashing, true},
	} {
		t.Run(name, func(t *testing.T) {
			want, _, _ := through(t, c.after, []string{c.body})
			_, letters, _ := through(t, c.before, []string{c.body})
			if len(want) != 1 || len(letters) != 1 {
				t.Fatalf("a new event gives %q, and the letters are %+v", want, letters)
			}
			if c.alsoWithoutChain {
				letters = append(letters, letters[0])
				letters[1].Chain = nil
			}
			for _, l := range letters {
				if got, _, err := through(t, c.after, nil, l); err != nil || !slices.Equal(got, want) {
					t.Errorf("with the chain %v: got %q, %v; want %q", l.Chain, got, err, want)
				}
			}
		})
	}
}

func TestALetterThatFailsAgainRemembersWhatItHasPassed(t *testing.T) {
	_, letters, _ := through(t, "a="+marking+" b="+broken, []string{"ann"})
	delivered, again, err := through(t, "n="+broken+" a="+marking, nil, letters...)
	if err != nil || len(delivered) > 0 || len(again) != 1 || again[0].ID != letters[0].ID {
		t.Fatalf("delivered %q, and the letters are %+v: %v", delivered, again, err)
	}
	if got, _, err := through(t, "n="+fixed+" a="+marking, nil, again...); err != nil || !slices.Equal(got, []string{"ann!"}) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestARedriveNeitherHashesTwiceNorBypassesMasking(t *testing.T) {
	for before, after := range map[string]string{
		"a=" + hashing + " b=" + broken: "a=" + hashing + ",find:email b=" + fixed,
		"b=" + broken + " a=" + marking: "b=" + fixed,
	} {
		_, letters, _ := through(t, before, []string{event})
		if got, _, err := through(t, after, nil, letters...); !errors.Is(err, source.ErrMasking) || len(got) > 0 {
			t.Errorf("%s, then %s: got %q, %v", before, after, got, err)
		}
	}
}
