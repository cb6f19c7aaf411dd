package match

import (
	"slices"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
)

const (
	none = -1
	// candidatesMax bounds the unexpected events among which the closest is sought.
	candidatesMax = 50
)

// row pairs an expected event with an arrived one, by index. Either may be none.
type row struct {
	want, got int
	differs   bool // both are set, and they do not match
}

func (r row) paired() bool { return r.want != none && r.got != none && !r.differs }

func allPaired(rows []row) bool {
	return !slices.ContainsFunc(rows, func(r row) bool { return !r.paired() })
}

// inOrder aligns the two lists by their longest common subsequence.
// fits[i][j] says whether expected event i matches arrived event j.
func inOrder(fits [][]bool, arrived int) []row {
	longest := make([][]int32, len(fits)+1)
	longest[len(fits)] = make([]int32, arrived+1)
	for i := len(fits) - 1; i >= 0; i-- {
		longest[i] = make([]int32, arrived+1)
		for j := arrived - 1; j >= 0; j-- {
			if fits[i][j] {
				longest[i][j] = longest[i+1][j+1] + 1
			} else {
				longest[i][j] = max(longest[i+1][j], longest[i][j+1])
			}
		}
	}
	var rows []row
	for i, j := 0, 0; i < len(fits) || j < arrived; {
		switch {
		case i < len(fits) && j < arrived && fits[i][j]:
			rows = append(rows, row{want: i, got: j})
			i, j = i+1, j+1
		case j == arrived || i < len(fits) && longest[i+1][j] >= longest[i][j+1]:
			rows = append(rows, row{want: i, got: none})
			i++
		default:
			rows = append(rows, row{want: none, got: j})
			j++
		}
	}
	return rows
}

// anyOrder finds a maximum bipartite matching, by augmenting paths. Taking the first
// event that fits is not enough: a loose pattern could take the only event that fits
// a strict one.
func anyOrder(fits [][]bool, arrived int) []row {
	owner := slices.Repeat([]int{none}, arrived)
	visited := make([]bool, arrived)
	var assign func(i int) bool
	assign = func(i int) bool {
		for j, fit := range fits[i] {
			if fit && owner[j] == none {
				owner[j] = i
				return true
			}
		}
		for j, fit := range fits[i] {
			if fit && !visited[j] {
				if visited[j] = true; assign(owner[j]) {
					owner[j] = i
					return true
				}
			}
		}
		return false
	}
	rows := make([]row, len(fits))
	for i := range fits {
		rows[i] = row{want: i, got: none}
		// What a failed search has visited stays a dead end until the matching changes.
		if assign(i) {
			clear(visited)
		}
	}
	for j, i := range owner {
		if i == none {
			rows = append(rows, row{want: none, got: j})
		} else {
			rows[i].got = j
		}
	}
	return rows
}

// pairLeftovers joins each missing event with the unexpected one that is closest to it,
// so that the diff can show just the fields that differ.
func pairLeftovers(rows []row, want []testfile.Expected, got []Event) []row {
	var unexpected []int // indexes of rows
	for k, r := range rows {
		if r.want == none {
			unexpected = append(unexpected, k)
		}
	}
	// Those with the right body go first, lest an earlier event take their partner.
	for _, sameBody := range []bool{true, false} {
		for k, r := range rows {
			if r.want == none || r.got != none {
				continue
			}
			w, best, fewest := &want[r.want], none, 0
			for u, at := range unexpected[:min(len(unexpected), candidatesMax)] {
				g := &got[rows[at].got]
				if sameBody && (w.Body == nil || !w.Body.Matches(g.Body)) {
					continue
				}
				if n := mismatches(w, g); best == none || n < fewest {
					best, fewest = u, n
				}
			}
			if best == none || fewest == 0 { // 0: it only came out of order
				continue
			}
			at := unexpected[best]
			rows[k].got, rows[k].differs, rows[at].got = rows[at].got, true, none
			unexpected = slices.Delete(unexpected, best, best+1)
		}
	}
	return slices.DeleteFunc(rows, func(r row) bool { return r.want == none && r.got == none })
}
