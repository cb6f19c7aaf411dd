// Package paging filters, sorts and pages the admin API's lists.
package paging

import (
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

const (
	limitDefault = 50
	limitMax     = 1000
	textMax      = 1 << 10
)

// Query selects a page of a list.
type Query struct {
	Text          string // in lower case
	Sort          string // a key of Orders, after a - for descending; "" keeps the order
	Offset, Limit int
}

// Orders are the keys by which a list can be sorted.
type Orders[T any] map[string]func(a, b T) int

// Page is a part of a list.
type Page[T any] struct {
	Items []T `json:"items"`
	Total int `json:"total"` // of the items that match, on all pages
}

// Parse reads the parameters q, sort, offset and limit.
func Parse[T any](v url.Values, orders Orders[T]) (q Query, err error) {
	q = Query{Text: strings.ToLower(v.Get("q")), Sort: v.Get("sort")}
	if len(q.Text) > textMax {
		return q, fmt.Errorf("q: want at most %d bytes", textMax)
	}
	if q.Sort != "" && orders[strings.TrimPrefix(q.Sort, "-")] == nil {
		return q, fmt.Errorf("sort=%.32q: want one of %v, with a leading - for descending", q.Sort, slices.Sorted(maps.Keys(orders)))
	}
	if q.Offset, err = Offset(v, "offset"); err != nil {
		return q, err
	}
	q.Limit, err = Number(v, "limit", limitDefault, 1, limitMax)
	return q, err
}

// Offset reads a parameter that says how many items to skip.
func Offset(v url.Values, name string) (int, error) { return Number(v, name, 0, 0, math.MaxInt) }

// Number reads an optional parameter that lies between least and most.
func Number[N int | int64](v url.Values, name string, otherwise, least, most N) (N, error) {
	text := v.Get(name)
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < int64(least) || n > int64(most) {
		return 0, fmt.Errorf("%s=%.32q: want a number from %d to %d", name, text, least, most)
	}
	return N(n), nil
}

// Matches reports whether one of texts contains q.Text, in any case.
func (q Query) Matches(texts ...string) bool {
	return q.Text == "" || slices.ContainsFunc(texts, func(t string) bool { return strings.Contains(strings.ToLower(t), q.Text) })
}

// Select returns q's page of the items that match. Equal items keep their order. It does not
// change items.
func Select[T any](items []T, q Query, match func(T) bool, orders Orders[T]) Page[T] {
	found := []T{}
	for _, item := range items {
		if match(item) {
			found = append(found, item)
		}
	}
	if key, descending := strings.CutPrefix(q.Sort, "-"); descending {
		slices.SortStableFunc(found, func(a, b T) int { return orders[key](b, a) })
	} else if key != "" {
		slices.SortStableFunc(found, orders[key])
	}
	return Page[T]{Items: Window(found, q), Total: len(found)}
}

// Window returns the items at q's offset and limit, without a copy.
func Window[T any](items []T, q Query) []T {
	items = items[min(q.Offset, len(items)):]
	return items[:min(q.Limit, len(items))]
}
