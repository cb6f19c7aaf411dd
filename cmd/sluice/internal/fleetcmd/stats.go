package fleetcmd

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
)

// stat is a number of a host that an alert can be about. Its name is a value of --sort, and
// the title of a column.
type stat struct {
	name, label string
	listed      bool // also without --sort
	of          func(h *admin.FleetHost) float64
	format      func(float64) string
}

var stats = []stat{
	{"backlog", "", true, func(h *admin.FleetHost) float64 { return float64(h.Ledger.Held) }, whole},
	{"dead", "dead letters", true, func(h *admin.FleetHost) float64 { return float64(h.DeadLetters) }, whole},
	{"stranded", "stranded events", true, stranded, whole},
	{"unread", "unread bytes", true, func(h *admin.FleetHost) float64 { return float64(h.UnreadBytes) }, whole},
	{"fill", "fullest channel", false, func(h *admin.FleetHost) float64 { return h.Fill }, percent},
	{"age", "oldest event", false, func(h *admin.FleetHost) float64 { return h.OldestSeconds }, seconds},
	{"disk", "disk used", false, func(h *admin.FleetHost) float64 { return h.DiskUsed }, knownPercent},
	{"unaccounted", "", false, func(h *admin.FleetHost) float64 { return float64(h.Ledger.Unaccounted) }, whole},
}

// stranded are the events that no sink is working on.
func stranded(h *admin.FleetHost) float64 {
	if h.State == "stopped" || h.State == "left" {
		return float64(h.Ledger.Held)
	}
	return float64(h.Stranded)
}

func whole(n float64) string   { return fmt.Sprintf("%.0f", n) }
func percent(n float64) string { return fmt.Sprintf("%.0f%%", 100*n) }
func seconds(n float64) string { return (time.Duration(min(n, 1e9)) * time.Second).String() }

// knownPercent formats a ratio for which 0 means not reported.
func knownPercent(n float64) string {
	if n == 0 {
		return "unknown"
	}
	return percent(n)
}

// statNames lists the values of --sort.
func statNames() string {
	var names []string
	for _, s := range stats {
		names = append(names, s.name)
	}
	return strings.Join(names, ", ")
}

// statColumns are the stats that a list shows, and the one that it is sorted by.
type statColumns struct {
	shown []stat
	order *stat // nil: the worst health first
}

// newStatColumns takes the value of --sort, which may be empty.
func newStatColumns(sort string) (c statColumns, err error) {
	for _, s := range stats {
		if s.name == sort {
			c.order = &s
		}
		if s.listed || s.name == sort {
			c.shown = append(c.shown, s)
		}
	}
	if sort != "" && c.order == nil {
		return c, fmt.Errorf("--sort %q: want one of %s", sort, statNames())
	}
	return c, nil
}

func (c statColumns) sort(hosts []admin.FleetHost) {
	if c.order != nil {
		slices.SortStableFunc(hosts, func(a, b admin.FleetHost) int {
			return cmp.Compare(math.Abs(c.order.of(&b)), math.Abs(c.order.of(&a)))
		})
	}
}

func (c statColumns) titles() string {
	var titles []string
	for _, s := range c.shown {
		titles = append(titles, strings.ToUpper(s.name))
	}
	return strings.Join(titles, " ")
}

func (c statColumns) cells(h *admin.FleetHost) (cells []string) {
	for _, s := range c.shown {
		if h.LastSeen.IsZero() {
			cells = append(cells, "unknown")
		} else {
			cells = append(cells, s.format(s.of(h)))
		}
	}
	return cells
}

// statRows are for fleet describe. The stats without a label are in its ledger.
func statRows(h *admin.FleetHost) (rows [][]string) {
	for _, s := range stats {
		if s.label != "" {
			rows = append(rows, []string{s.label, s.format(s.of(h))})
		}
	}
	return rows
}
