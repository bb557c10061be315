// Package naming gives each rented machine one name, such as "GPU 1", from its order to its deletion.
// Its host name remains its ID in commands, in the API and at the provider.
package naming

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

// ReplicaVariable is the optional environment variable that holds the start of a replica's host name.
// Each start adds a hyphen and a random suffix.
const ReplicaVariable = "WORKSHOP_REPLICA_NAME"

// reuseAfter is long enough that a number means one machine for a whole class day.
const reuseAfter = 12 * time.Hour

// HoldsNumber reports whether a rental has a number that no other machine may take yet.
func HoldsNumber(row operations.Rented, now int64) bool {
	return row.Number > 0 && (row.Stage != operations.StageDeleted || row.Instance != "" && now-row.Released < reuseAfter.Milliseconds())
}

// NumberOf returns the number of the rental that a worker runs on, or 0.
func NumberOf(rows []operations.Rented, id cluster.WorkerID) int {
	host := path.Dir(string(id))
	for _, row := range rows {
		if row.Number > 0 && row.Hosts(host) {
			return row.Number
		}
	}
	return 0
}

// NextNumber returns the lowest number that neither a rental nor another numbered worker has.
func NextNumber(rows []operations.Rented, workers []cluster.WorkerID, now int64) int {
	for n := 1; ; n++ {
		own := n <= len(workers) && workers[n-1] != "" && NumberOf(rows, workers[n-1]) == 0
		if !own && !slices.ContainsFunc(rows, func(row operations.Rented) bool { return row.Number == n && HoldsNumber(row, now) }) {
			return n
		}
	}
}

// Names returns the names by host name. Once a number can be reused, the time of the order is added.
func Names(rows []operations.Rented, zone cluster.TimeZone, now int64) map[string]string {
	names := map[string]string{}
	for _, row := range rows {
		if HoldsNumber(row, now) {
			names[row.Name] = fmt.Sprint("GPU ", row.Number)
		} else if row.Number > 0 {
			names[row.Name] = fmt.Sprintf("GPU %d (%s)", row.Number, zone.In(time.UnixMilli(row.Requested)).Format("2 Jan, 15:04"))
		}
	}
	return names
}

// Introduce gives both the name and the ID of a machine that has just been ordered.
func Introduce(row operations.Rented) string {
	if row.Number == 0 {
		return row.Name
	}
	return fmt.Sprintf("GPU %d (ID %s)", row.Number, row.Name)
}

var mention = regexp.MustCompile(`(?i)(?:(?:the )?(?:rented )?(?:GPU )?machine |GPU )?comfyume-(?:gpu|replica)-([0-9a-f]{8})(?:-\w+)*(?:/\d+)?`)

// Apply replaces host names in a message, as the dashboard's names.js does. A message that sends the
// reader to the provider's console keeps the ID as well.
func Apply(names map[string]string, text string) string {
	return mention.ReplaceAllStringFunc(text, func(found string) string {
		host := "comfyume-gpu-" + mention.FindStringSubmatch(found)[1]
		switch {
		case names[host] == "", strings.HasSuffix(found, "-os"): // its disk
			return found
		case strings.Contains(text, "console"):
			return names[host] + " (ID " + host + ")"
		}
		return names[host]
	})
}
