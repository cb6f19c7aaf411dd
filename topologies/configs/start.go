package configs

import (
	"fmt"
	"strings"
)

// AtStart reads the configs of brokers that a node is started with: name=value,
// with white space between them. Those that could never count are refused.
func AtStart(text string) (map[string]string, error) {
	values := map[string]string{}
	for word := range strings.FieldsSeq(text) {
		name, value, ok := strings.Cut(word, "=")
		if !ok {
			return nil, fmt.Errorf("%q is not NAME=VALUE", word)
		}
		if _, twice := values[name]; twice {
			return nil, fmt.Errorf("%s is given twice", name)
		}
		c, known := Broker.Find(name)
		if known && c.ReadOnly && !c.AtStart {
			return nil, fmt.Errorf("%s follows from the node's other settings: use %s", name, c.Flag)
		}
		if err := Broker.Check(name, value); err != nil {
			return nil, err
		}
		values[name] = c.Plain(value)
	}
	return values, nil
}
