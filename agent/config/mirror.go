package config

import "strings"

// validMirror reports whether an address is empty, or an origin that may receive a hub's token.
func validMirror(address string) bool {
	return address == "" || safeForCredentials(address) && strings.Count(address, "/") == 2
}
