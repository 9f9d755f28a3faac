package pubsub

import "github.com/disqo/disqo/server/internal/glob"

// TellEvent gives a message to one client of sentinel-port: once if it has subscribed to the channel, and once for each
// pattern that matches.
func (h *Hub) TellEvent(s *Subscriber, channel, message string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	client := map[*Subscriber]struct{}{s: {}}
	if _, ok := s.names[EventChannel][channel]; ok {
		send(client, "message", channel, []byte(message))
	}
	for pattern := range s.names[EventPattern] {
		if glob.Match(pattern, channel) {
			send(client, "pmessage", pattern, []byte(channel), []byte(message))
		}
	}
}
