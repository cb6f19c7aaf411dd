package configs

import (
	"fmt"
	"strconv"
	"strings"
)

// HostCounts parses a value of max.connections.per.ip.overrides, such as
// "proxy.example:5000,10.0.0.7:200".
func HostCounts(value string) (map[string]int, error) {
	counts := map[string]int{}
	for _, member := range Members(value) {
		at := strings.LastIndexByte(member, ':')
		count, err := strconv.ParseUint(strings.TrimSpace(member[at+1:]), 10, 31)
		if at < 1 || err != nil {
			return nil, fmt.Errorf("%q is not HOST:COUNT", member)
		}
		counts[strings.Trim(member[:at], "[] ")] = int(count)
	}
	return counts, nil
}

var hostCounts = &Form{
	Fits: func(value string) bool { _, err := HostCounts(value); return err == nil },
	Want: "a list of HOST:COUNT",
}
