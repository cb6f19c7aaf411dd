package sql

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// mode is how a source finds the rows that it has not read. The numbers are part of
// the names of stored checkpoints.
type mode int

const (
	byOffset mode = iota // table: skip as many rows as were read
	byColumn             // rows whose incremental column is above the last value
	byCount              // custom.query: $@$ is the number of rows read
	whole                // custom.query without $@$: every poll reads all rows
)

// position is where reading continues.
type position struct {
	// Rows is the offset, or the count. In byColumn it applies only while Value is nil: the
	// position was taken over from a source that read by offset.
	Rows  uint64  `json:"rows"`
	Value *string `json:"value,omitempty"`
}

// query makes the statements of a source.
type query struct {
	mode           mode
	table, columns string
	column         string // incremental.column.name
	primaryKey     string // quoted; it stands in for column, and is known once the source has connected
	text           string // custom.query as written
	custom         *template
	clauses        clauses // of custom, in byColumn
	postgres       bool
}

// selection is which rows a statement asks for. Only byColumn has others than nextRows.
type selection int

const (
	nextRows selection = iota // after the position
	tiedRows                  // at the position
	topRow                    // the last of those after the position
)

// followsPrimaryKey reports whether the table's key must be looked up, as no column is named.
func (q *query) followsPrimaryKey() bool {
	return q.mode == byColumn && q.custom == nil && q.column == ""
}

// tableColumn is the incremental column of a table.
func (q *query) tableColumn() string { return cmp.Or(q.column, q.primaryKey) }

// findsTies reports whether tiedRows can be selected.
func (q *query) findsTies() bool { return q.custom == nil || len(q.clauses.comparisons) > 0 }

// at selects limit rows relative to p. key is the index of the incremental column in the
// result of a custom query, or -1 while it is unknown.
func (q *query) at(p position, want selection, key, limit int) (st statement, err error) {
	if q.custom == nil {
		return q.tableAt(p, want, limit)
	}
	t := *q.custom
	if q.mode == byColumn {
		t.tokens = q.clauses.rewrite(t.tokens, want, key, limit)
	} else if !t.limited && !t.counted {
		t.tokens = append(slices.Clip(t.tokens), fmt.Sprintf(" LIMIT %d", limit))
	}
	st.text, st.args, err = t.render(q.index(p))
	return st, err
}

func (q *query) tableAt(p position, want selection, limit int) (st statement, err error) {
	if q.mode == byOffset {
		if q.postgres {
			st.prelude = stableScans
		}
		st.text = fmt.Sprintf("SELECT %s FROM %s LIMIT %d OFFSET %d", q.columns, q.table, limit, min(p.Rows, math.MaxInt64))
		return st, nil
	}
	// The column comes last once more, since columns may lack it. The alias keeps ORDER BY unambiguous.
	from := fmt.Sprintf("SELECT %s, %s AS sluice_position FROM %s WHERE %[2]s", q.columns, q.tableColumn(), q.table)
	operator, order := " > ", fmt.Sprintf(" ORDER BY sluice_position LIMIT %d", limit)
	switch {
	case want == tiedRows:
		operator = " = "
	case want == topRow:
		order = " ORDER BY sluice_position DESC LIMIT 1"
	case p.Value == nil:
		order += fmt.Sprintf(" OFFSET %d", min(p.Rows, math.MaxInt64))
	}
	if p.Value == nil {
		st.text = from + " IS NOT NULL" + order
		return st, nil
	}
	// Quoted, so that the server reads it as the column's type.
	t := template{postgres: q.postgres, tokens: []string{from + operator, "'$@$'", order}}
	st.text, st.args, err = t.render(*p.Value)
	return st, err
}

// index is p as the plugin has it in its status file and in $@$.
func (q *query) index(p position) string {
	if q.custom != nil && p.Value != nil {
		return *p.Value
	}
	return strconv.FormatUint(p.Rows, 10)
}

// parseIndex is the reverse of index.
func (q *query) parseIndex(text string) (position, error) {
	if q.custom != nil && q.mode != byCount {
		_, _, err := q.custom.render(text)
		return position{Value: &text}, err
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return position{}, resultError("it must be a number of rows, 0 or more")
	}
	return position{Rows: n}, nil
}

// keyAmong finds the incremental column of a custom query: the one that is configured,
// else the one that is compared with $@$, else the first.
func (q *query) keyAmong(names []string) (int, error) {
	wanted := cmp.Or(bareName(q.column), q.custom.compared)
	i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, wanted) })
	switch {
	case len(names) == 0:
		return 0, resultError("custom.query returns no columns; write a SELECT")
	case i < 0 && q.column != "":
		return 0, resultError(fmt.Sprintf("custom.query returns no column %q; select it, or correct incremental.column.name", wanted))
	}
	return max(i, 0), nil
}

// bareName is the name of a column without its table and quotes.
func bareName(column string) string { return unquote(column[strings.LastIndex(column, ".")+1:]) }

func sameColumn(a, b string) bool { return strings.EqualFold(bareName(a), bareName(b)) }

// clauses locates the parts of a custom query that are rewritten when it is read by a
// column. The numbers are indexes of its tokens.
type clauses struct {
	comparisons []int // the operators in "column > $@$"
	limits      []int // the counts of the LIMITs that truncate the rows so compared
	order       int   // where the outermost ORDER BY begins, or else tail
	tail        int   // where the outermost LIMIT, FOR UPDATE or the like begins, or else the end
	limited     bool  // the outermost query is among limits
	distinctOn  bool  // its ORDER BY chooses rows, and cannot be replaced
	pageSize    int   // the least of limits; 0 without any
}

var errOffset = errors.New("its OFFSET would skip rows at every poll; remove it")

func findClauses(tokens []string) (c clauses, err error) {
	var at []int // of the tokens that are not blank
	for i, token := range tokens {
		if token != " " && !strings.HasPrefix(token, "/*") {
			at = append(at, i)
		}
	}
	word := func(n int) string {
		if n < 0 || n >= len(at) {
			return ""
		}
		return strings.ToUpper(tokens[at[n]])
	}
	c.order, c.tail = len(tokens), len(tokens)
	compares := []bool{true} // for each open parenthesis: it holds a comparison
	operator, operatorDepth := -1, 0
	for n, i := range at {
		w, depth := word(n), len(compares)-1
		if depth == 0 && word(n-1) != "." && endsQuery(w, word(n+1)) {
			c.order, c.tail = min(c.order, i), min(c.tail, i)
		}
		switch {
		case w == "(":
			compares = append(compares, false)
		case w == ")" && depth > 0:
			compares[depth-1] = compares[depth-1] || compares[depth]
			if compares = compares[:depth]; operatorDepth == depth {
				operator = -1
			}
		case w == ">", w == ">=":
			operator, operatorDepth = i, depth
		case slices.Contains([]string{"AND", "OR", "WHERE", "HAVING", "THEN", "UNION"}, w) && depth <= operatorDepth:
			operator = -1
		case strings.Contains(w, placeholder) && operator >= 0:
			c.comparisons, compares[operatorDepth] = append(c.comparisons, operator), true
		case strings.Contains(w, placeholder) && (word(n+1) == "<" || word(n+1) == "<="):
			c.comparisons, compares[depth] = append(c.comparisons, at[n+1]), true
		case depth == 0 && w == "ORDER" && word(n+1) == "BY":
			c.order = i
		case depth == 0 && w == "DISTINCT" && word(n+1) == "ON":
			c.distinctOn = true
		case !compares[depth]:
		case word(n-1) == "OFFSET", word(n-1) == "LIMIT" && word(n+1) == ",":
			if isNumber.MatchString(w) && w != "0" {
				return c, errOffset
			}
		case word(n-1) == "LIMIT", word(n-3) == "LIMIT" && word(n-1) == ",", word(n-2) == "FETCH":
			size, err := strconv.Atoi(w)
			if err != nil && w != "ALL" && !strings.HasPrefix(w, "ROW") { // FETCH FIRST ROW ONLY
				continue
			}
			if size > 0 && (c.pageSize == 0 || size < c.pageSize) {
				c.pageSize = size
			}
			c.limits, c.limited = append(c.limits, i), c.limited || depth == 0
		}
	}
	return c, nil
}

// rewrite returns the tokens of the query for the rows that are wanted, at most limit.
// key is the index of the incremental column, or -1.
func (c *clauses) rewrite(query []string, want selection, key, limit int) []string {
	tokens := slices.Clone(query)
	for _, i := range c.limits {
		if tokens[i] = strconv.Itoa(limit); strings.HasPrefix(strings.ToUpper(query[i]), "ROW") {
			tokens[i] += " ROWS"
		}
	}
	switch want {
	case tiedRows:
		for _, i := range c.comparisons {
			tokens[i] = "="
		}
	case topRow:
		last := fmt.Sprintf(" ORDER BY %d DESC LIMIT 1", key+1)
		if c.distinctOn {
			return slices.Concat([]string{"SELECT * FROM ("}, tokens[:c.tail], []string{") sluice_rows", last})
		}
		return append(tokens[:c.order], last)
	}
	added := ""
	if key >= 0 && c.order == c.tail {
		added = fmt.Sprintf(" ORDER BY %d", key+1)
	}
	if !c.limited {
		added += fmt.Sprintf(" LIMIT %d", limit)
	}
	if added != "" && c.tail < len(tokens) {
		added += " "
	}
	return slices.Insert(tokens, c.tail, added)
}
