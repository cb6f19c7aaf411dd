package cli

import (
	"slices"
	"testing"
)

func TestPatternsAreSplitOnlyBetweenExpressions(t *testing.T) {
	for list, want := range map[string][]string{
		``:                       nil,
		`a,b`:                    {`a`, `b`},
		`a,`:                     {`a`, ``},
		`p[a-z]{1,5},q{2,}`:      {`p[a-z]{1,5}`, `q{2,}`},
		`[],(],[[:alpha:],]+,é`:  {`[],(]`, `[[:alpha:],]+`, `é`},
		`(a,b),a\,b,\Q,(\E,\(,c`: {`(a,b)`, `a\,b`, `\Q,(\E`, `\(`, `c`},
		`a{,b}`:                  {`a{`, `b}`},
		`"a{1,2}",b,"c,""d"""`:   {`a{1,2}`, `b`, `c,"d"`},
		"\xff,\\":                {"\xff", `\`},
	} {
		var got patternList
		if err := got.Set(list); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q (%v), want %q", list, got, err, want)
		}
	}
	for _, list := range []string{`"a`, `"a"b`, "a\nb"} {
		if new(patternList).Set(list) == nil {
			t.Errorf("%q is accepted", list)
		}
	}
}

func TestKafkasToolsKeepTheCommaOfARepetition(t *testing.T) {
	if got, want := CommasAsAlternatives(`a{1,5},x(b,c)`), `a{1,5}|x(b|c)`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, want := SplitPatterns(`a{1,5}:0,b:1-`), []string{`a{1,5}:0`, `b:1-`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
