package verdict

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Budget is how many of its hosts or nodes a deployment may skip:
// a number, or a percentage that is rounded up. The zero value is DefaultBudget.
type Budget string

// DefaultBudget lets a small fleet lose one host, and a large one survive a scale-in.
const DefaultBudget Budget = "25%"

// ParseBudget reads the option of a deployment, which may be empty.
func ParseBudget(text string) (Budget, error) {
	digits, percent := strings.CutSuffix(cmp.Or(text, string(DefaultBudget)), "%")
	if n, err := strconv.ParseUint(digits, 10, 31); err != nil || percent && n > 100 {
		return "", fmt.Errorf("failure budget %.40q: want a number or a percentage, such as 3 or 10%%", text)
	}
	return Budget(text), nil
}

// Of returns the budget as a count, given the total of hosts or nodes.
func (b Budget) Of(all int) int {
	digits, percent := strings.CutSuffix(string(cmp.Or(b, DefaultBudget)), "%")
	n, _ := strconv.Atoi(digits) // ParseBudget has checked it
	if percent {
		return (all*n + 99) / 100
	}
	return n
}
