package config

import (
	"strconv"

	"github.com/ahelme/comfyume/cluster"
)

// A recovery kit states its format in a key without EnvPrefix, because older releases refuse
// unknown keys with that prefix. A kit without the key has format 1.
const (
	kitFormatKey = "RECOVERY_KIT_FORMAT"
	kitFormat    = 1
)

// checkKitFormat refuses a recovery kit that a newer build wrote.
func checkKitFormat(path string, file map[string]string) error {
	text := file[kitFormatKey]
	if format, err := strconv.Atoi(text); text != "" && (err != nil || format > kitFormat) {
		return cluster.Errorf(cluster.Invalid, "the recovery kit %s was written by a newer version of ComfyuME (format %.20s; this version supports up to format %d): install that version or a newer one", path, text, kitFormat)
	}
	return nil
}
