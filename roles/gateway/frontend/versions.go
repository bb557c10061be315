package frontend

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// DefaultVersion is the version that the tested ComfyUI asks for.
const DefaultVersion = "1.62.3"

// OldestVersion is the oldest version that the gateway supports.
const OldestVersion = "1.37.11"

// pins are the digests of the wheels that were tested with this agent.
func pins() map[string]string {
	return map[string]string{
		"1.37.11": "6fed139ec942b05430559fa8e45b584029b3ed623899212ec6ffb5b09cdc042c",
		"1.58.1":  "37912597537a731a8f421179618a736c24184c5bdbfa327f38b2fb7c291852d9",
		"1.59.1":  "7f58ed6427e621b431fdeb3e78aaceeeb3661be8f56d8662e118bf32cae147c1",
		"1.62.3":  "0f275b9b3bebee339c0b43f8f4faa1f97ec7d546370e91a08e5a4b4cc7826a4b",
	}
}

func knownVersions() []string { return slices.Sorted(maps.Keys(pins())) }

// Caution returns what an instructor should know before using a version, or "".
func Caution(version string) string {
	if version != "" && pins()[version] == "" {
		return "Frontend " + version + " hasn't been tested with ComfyuME. Run a template in My ComfyUI before class."
	}
	return ""
}

// impliedVersion lets a server that was given only a wheel or a checksum keep its version when the default changes.
func (cfg Config) impliedVersion() string {
	for version, pin := range pins() {
		cfg.Version = version
		if strings.EqualFold(cfg.SHA256, pin) || filepath.Base(cfg.Wheel) == cfg.wheel(pin).Name() || cfg.Wheel != "" && wheels.Check(cfg.Wheel, pin) == nil {
			return version
		}
	}
	return DefaultVersion
}

// Unpacked lists the versions that are unpacked in Dir.
func (cfg Config) Unpacked() (versions []string) {
	entries, err := os.ReadDir(cfg.Dir)
	if err != nil {
		return nil // Load reports an unusable folder.
	}
	for _, entry := range entries {
		if version, _, ok := strings.Cut(entry.Name(), "-"); ok && versionForm.MatchString(version) {
			versions = append(versions, version)
		}
	}
	return versions
}

// IsLocal reports whether Version is unpacked or its wheel is on this machine.
func (cfg Config) IsLocal() bool {
	hasWheel := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, cfg.wheel("").Name()))
		return err == nil
	}
	return slices.Contains(cfg.Unpacked(), cfg.Version) || hasWheel(filepath.Join(cfg.Dir, "wheels")) || slices.ContainsFunc(cfg.Search, hasWheel)
}
