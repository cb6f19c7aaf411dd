package broker

// VolumeBytes is the size of the volume of the node's directory; 0 if it is unknown.
func (b *Broker) VolumeBytes() int64 {
	figures, err := b.env.Store.Figures()
	if err != nil {
		return 0
	}
	return figures.Total
}
