package backups

import (
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/backup"
)

// ResolveTime rewrites a time that selects a backup, such as "2026-03-01 14:30", in RFC 3339 with
// the offset of the given zone. It returns any other text, such as a backup's name, unchanged.
func ResolveTime(text string, zone cluster.TimeZone) string {
	if at, ok := backup.ParseTime(text, zone); ok {
		return at.Format(time.RFC3339Nano)
	}
	return text
}
