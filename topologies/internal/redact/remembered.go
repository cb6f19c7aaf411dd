package redact

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"sync"
)

const (
	// rememberedMin keeps short values, which also occur by chance, from garbling messages.
	rememberedMin = 8
	// rememberedMax bounds the list. The oldest values go first.
	rememberedMax = 1024
)

// remembered is of the process, like the environment that the values come from. Errors of
// libraries quote URLs and paths, and no type could follow a value through them.
var remembered secrets

type secrets struct {
	mu       sync.Mutex
	values   []string
	replacer *strings.Replacer // nil after a change
}

// Remember has Text hide a secret that was substituted into a value which may be shown,
// such as the path of a URL.
func Remember(secret string) {
	if len(secret) < rememberedMin {
		return
	}
	s := &remembered
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, form := range []string{secret, url.PathEscape(secret), url.QueryEscape(secret)} {
		if !slices.Contains(s.values, form) {
			s.values, s.replacer = append(s.values[max(0, len(s.values)-rememberedMax+1):], form), nil
		}
	}
}

func (s *secrets) hide(text string) string {
	s.mu.Lock()
	if s.replacer == nil {
		var pairs []string
		// Longest first, in case one secret begins with another.
		for _, v := range slices.SortedFunc(slices.Values(s.values), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
			pairs = append(pairs, v, Mask)
		}
		s.replacer = strings.NewReplacer(pairs...)
	}
	replacer := s.replacer
	s.mu.Unlock()
	return replacer.Replace(text)
}
