package serverprops

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
)

// overridePlace is the place of a property from the command line of kafka-server-start.
const overridePlace = "--override"

// parseOverrides reads name=value pairs. Of two with one name, only the later is kept.
func parseOverrides(pairs []string) (overrides []flume.Property, err error) {
	if len(pairs) > propertiesMax {
		return nil, fmt.Errorf("%s is given more than %d times", overridePlace, propertiesMax)
	}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, errors.New(overridePlace + ": want name=value") // the text may be a secret
		}
		overrides = slices.DeleteFunc(overrides, func(p flume.Property) bool { return p.Key == key })
		overrides = append(overrides, flume.Property{Key: key, Value: value, Pos: topologies.Pos{File: overridePlace}})
	}
	return overrides, nil
}
