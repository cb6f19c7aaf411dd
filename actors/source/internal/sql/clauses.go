package sql

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// clauses locates the parts of a custom query that are rewritten when it is read by a
// column. The numbers are indexes of its tokens.
type clauses struct {
	comparisons []int // the operators in "column > $@$"
	limits      []int // the counts of the LIMITs that cut the rows so compared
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
