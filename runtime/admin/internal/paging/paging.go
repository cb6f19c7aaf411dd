// Package paging filters, sorts and pages the admin API's lists.
package paging

import (
	"fmt"
	"maps"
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
	if q.Limit = limitDefault; v.Get("limit") != "" {
		if q.Limit, err = strconv.Atoi(v.Get("limit")); err != nil || q.Limit < 1 || q.Limit > limitMax {
			return q, fmt.Errorf("limit=%.32q: want a number from 1 to %d", v.Get("limit"), limitMax)
		}
	}
	return q, nil
}

// Offset reads a parameter that says how many items to skip.
func Offset(v url.Values, name string) (int, error) {
	if v.Get(name) == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(v.Get(name))
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%s=%.32q: want a number from 0", name, v.Get(name))
	}
	return n, nil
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
	page := found[min(q.Offset, len(found)):]
	return Page[T]{Items: page[:min(q.Limit, len(page))], Total: len(found)}
}
