package topologies

import "strings"

// sharedTable warns if several instances of a sink each choose the columns of one table of plain JSON.
func (v *validator) sharedTable(a *Agent, c *Component, who string) {
	s := c.Settings
	input := strings.ToLower(strings.TrimSpace(s.String("serializer.input")))
	isPlain := strings.EqualFold(strings.TrimSpace(s.String("serializer")), "parquet") &&
		(input == "" || input == "json") && !s.Has("serializer.schema") && !s.Has("serializer.schemaFile")
	if !isPlain || c.Of != "" {
		return
	}
	placed, target := a.Placed(), strings.TrimSpace(s.String("hdfs.path"))
	isPerNode := strings.HasPrefix(target, "file:") || strings.Contains(target, "%[")
	if countOf(c.Instances) > 1 || (placed.Every || placed.Instances > 1) && !isPerNode {
		v.add("SL0353", Warning, c.place("serializer"), 0, "%s runs several times, and each instance chooses the types of the table's columns by itself", who).
			Hint = "write to a topic and let one sink read it, or set serializer.schemaFile"
	}
}
