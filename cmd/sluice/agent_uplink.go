package main

import (
	"fmt"
	"math"
	"strings"

	"github.com/dustin/go-humanize"
)

// proxyVariable stands in for --proxy, whose password every user of the machine could read.
const proxyVariable = "SLUICE_PROXY"

// parseUplinkRate returns the bytes a second of "128kbit" or "16KiB", each also with "/s".
// It refuses "10Mb", which means bits to some and bytes to others.
func parseUplinkRate(text string) (int64, error) {
	size := strings.TrimSuffix(text, "/s")
	amount, inBits := strings.CutSuffix(strings.ToLower(size), "bit")
	n, err := humanize.ParseBytes(amount)
	if err != nil || strings.HasSuffix(size, "b") || n > math.MaxInt64 || n == 0 && strings.Trim(amount, "0") != "" {
		return 0, fmt.Errorf("--uplink-rate %.40q: want a rate such as 128kbit, 10mbit or 500KiB", text)
	}
	if inBits {
		n = (n + 7) / 8
	}
	return int64(n), nil
}
