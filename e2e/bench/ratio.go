package main

import (
	"fmt"
	"slices"
)

// ratioToFlume compares the medians of a tool's correct runs with Flume's at the same
// workload. It is empty for Flume itself, and where either has no such run.
func ratioToFlume(tool, flume []result) string {
	correct := func(all []result) []result {
		return slices.DeleteFunc(slices.Clone(all), func(r result) bool { return !r.OK })
	}
	tool, flume = correct(tool), correct(flume)
	if len(tool) == 0 || len(flume) == 0 || tool[0].Tool == flume[0].Tool {
		return ""
	}
	ratio := func(of func(result) float64) float64 { return figures(tool, of).median / figures(flume, of).median }
	return fmt.Sprintf("%s %s: %.2f times Flume's lines a second, with %.2f times its CPU time\n", tool[0].Workload, tool[0].Tool,
		ratio(func(r result) float64 { return float64(r.Lines) / r.Seconds }), ratio(func(r result) float64 { return r.CPU / float64(r.Bytes) }))
}
