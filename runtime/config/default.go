package config

// Default returns the settings of a node for which nothing is set: no data directory,
// and no listeners.
func Default() Node {
	n, _, err := Read(Input{})
	if err != nil {
		panic(err) // the table's own defaults are invalid
	}
	return n
}
