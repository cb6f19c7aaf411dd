package main

import "testing"

func TestAnUplinkRateIsInBitsOrBytes(t *testing.T) {
	const refused = -1
	for text, want := range map[string]int64{
		"0": 0, "128kbit": 16_000, "1.5Mbit/s": 187_500, "16KiB": 16 << 10, "2MB/s": 2_000_000, "5000": 5000,
		"fast": refused, "-1": refused, "128kbps": refused, "0.1": refused, "bit": refused, "15EiB": refused, "10Mb/s": refused,
	} {
		got, err := parseUplinkRate(text)
		if err != nil {
			got = refused
		}
		if got != want {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
}
