package backups

import (
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/backup"
)

// ResolveTime rewrites a time that selects a backup, such as "2026-03-01 14:30", in RFC 3339 with
// the offset of the given zone. It returns any other text, such as a backup's name, unchanged.
func ResolveTime(text string, zone cluster.TimeZone) string {
	if at, ok := backup.ParseTime(text, zone); ok {
		return at.Format(time.RFC3339Nano)
	}
	if at, err := typed.DateTime(text, zone, time.Now()); err == nil {
		return at.Format(time.RFC3339Nano)
	}
	return text
}

// CheckTime refuses text that is meant as a time but cannot be read as one, such as 01/02/2027.
// Backup names have no slashes or spaces.
func CheckTime(text string) error {
	if !strings.ContainsAny(text, "/ ") || ResolveTime(text, cluster.TimeZone{}) != text {
		return nil
	}
	_, err := typed.DateTime(text, cluster.TimeZone{}, time.Now())
	return err
}
