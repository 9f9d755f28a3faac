package server

import (
	"path/filepath"
	"strings"
	"time"

	"github.com/disqo/disqo/server/node/cron"
)

// changedZoneWarning warns if a value of the variable TZ meant UTC in version 0.3, and now means another zone. That version knew
// only exact names and paths. It returns "" otherwise.
func changedZoneWarning(tz string) string {
	name := strings.TrimPrefix(tz, ":")
	_, err := time.LoadLocation(name)
	if err == nil || filepath.IsAbs(name) {
		return ""
	}
	zone := cron.ZoneOf(tz)
	hasOwnWarning := zone.Warning() != ""
	if hasOwnWarning || zone.Agrees(cron.ZoneOf("UTC"), time.Now()) {
		return ""
	}
	return "unlike in version 0.3, TZ=" + tz +
		" does not mean UTC for schedules; set TZ=UTC for that, or else a name without quotes, such as TZ=Europe/Berlin"
}
