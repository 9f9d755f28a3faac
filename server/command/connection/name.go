package connection

import "github.com/disqo/disqo/server/session"

// ValidName reports whether a client may have this name. Spaces are not allowed, so that the name is one word in CLIENT
// LIST.
func ValidName(b []byte) bool {
	for _, c := range b {
		if c < '!' || c > '~' {
			return false
		}
	}
	return true
}

// SetName sets the name of the client; "" removes it.
func SetName(s *session.Session, name string) {
	if name == "" {
		s.Client.Name.Store(nil)
		return
	}
	s.Client.Name.Store(&name)
}

const ErrClientName = "ERR Client names cannot contain spaces, newlines or special characters."
