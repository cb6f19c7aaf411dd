package config

import "fmt"

func partitionMetrics(n *Node, text string) error {
	if text != "auto" && text != "on" && text != "off" {
		return fmt.Errorf("%q is not auto, on or off", text)
	}
	n.PartitionMetrics = text
	return nil
}
