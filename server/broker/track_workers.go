package broker

// TrackWorkers lets the workers of a broker from Around look up their jobs at its node. Call it before the first session.
func (b *Broker) TrackWorkers() { b.Workers.node = b.Node }
