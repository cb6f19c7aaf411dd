package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/e2e/gen"
)

func TestWorkloadFIsWrongUnlessInvalidLinesAreDropped(t *testing.T) {
	var input bytes.Buffer
	path := filepath.Join(t.TempDir(), "in")
	if err := writeJSONLines(&input, gen.New(gen.Seed), 300); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, input.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if v, err := workloads["f"].files(path, path); err != nil || v.ok() || v.want != 297 {
		t.Errorf("the input as its own output: %v, %v; want 297 ids and a failure", v, err)
	}
}

func TestRatioToFlumeLeavesWrongRunsOut(t *testing.T) {
	flume := []result{{Tool: "flume", Workload: "f", Lines: 100, Bytes: 1000, Seconds: 4, CPU: 8, OK: true}}
	tool := []result{{Tool: "x", Workload: "f", Lines: 100, Bytes: 1000, Seconds: 1, CPU: 4, OK: true}, {Tool: "x", Lines: 100, Seconds: 0.1}}
	if got, want := ratioToFlume(tool, flume), "f x: 4.00 times Flume's lines a second, with 0.50 times its CPU time\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := ratioToFlume(flume, flume) + ratioToFlume(tool, nil); got != "" {
		t.Errorf("without another tool or without Flume: %q", got)
	}
}
