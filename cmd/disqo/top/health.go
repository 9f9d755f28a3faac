package top

import "strings"

// health says what is wrong with the node, in lines of this width. It is empty if the node is healthy.
func (p *display) health(width int) (list []line) {
	name := p.now.info["health"]
	if name == "" || name == "ok" {
		return nil
	}
	text := "health  " + name
	if reason := p.now.info["health_reason"]; reason != "" { // 0.7 gives none
		text += ":"
		for word := range strings.FieldsSeq(reason) {
			if len(text)+1+len(word) > width {
				list = append(list, line{{bad, text}})
				text = strings.Repeat(" ", len("health "))
			}
			text += " " + word
		}
	}
	return append(list, line{{bad, text}})
}
