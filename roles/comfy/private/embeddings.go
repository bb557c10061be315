package private

import (
	"path"
	"strings"
)

// EmbeddingsFolder is the kind of model folder that ComfyUI searches recursively for a bare name.
const EmbeddingsFolder = "embeddings"

// StoredName returns the file name of a user's model in their saved folder, "gw-files/ROOM/saved".
// A secret folder does not hide an embedding, so its name begins with the room's secret as well.
func StoredName(savedFolder, kind, name string) string {
	if kind != EmbeddingsFolder {
		return name
	}
	return secretPrefix(savedFolder) + name
}

// PlainName is the inverse of StoredName.
func PlainName(savedFolder, stored string) string {
	return strings.TrimPrefix(stored, secretPrefix(savedFolder))
}

func secretPrefix(savedFolder string) string {
	secret, _, _ := strings.Cut(path.Base(path.Dir(savedFolder)), "-")
	return secret + "-"
}
