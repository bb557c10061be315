package operations

import (
	"regexp"
	"strings"
)

var rejoinedName = regexp.MustCompile(`^(comfyume-gpu-[0-9a-f]{8})-[0-9]+$`)

// Hosts reports whether a workshop machine's name is one that it gets on this rental. The tailnet
// adds a number if a machine joins again with a new identity. That is only recognised for generated
// names, where it can't be another host's name.
func (r Rented) Hosts(member string) bool {
	if r.Member != "" && member == r.Member || r.Container && strings.HasPrefix(member, r.ReplicaName()+"-") {
		return true
	}
	if strings.HasPrefix(member, r.Name+"-") {
		match := rejoinedName.FindStringSubmatch(member)
		return match != nil && match[1] == r.Name
	}
	return strings.EqualFold(member, r.Name) || strings.EqualFold(strings.TrimPrefix(member, "comfyume-"), r.Name)
}
