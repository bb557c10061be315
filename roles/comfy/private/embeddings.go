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

const placeholderPrefix = Folder + "-own-"

// PlaceholderName returns the name of the empty file that stands for a user's model while ComfyUI is
// asked for its nodes. Named recognises it even if a node lists it without its folder or extension.
func PlaceholderName(stored string) string {
	const maxFileName = 255
	dir, base := path.Split(stored)
	if len(placeholderPrefix+base) > maxFileName {
		return stored
	}
	return dir + placeholderPrefix + base
}

// PlainName is the inverse of StoredName and PlaceholderName.
func PlainName(savedFolder, stored string) string {
	stored = strings.Replace(stored, placeholderPrefix, "", 1)
	return strings.TrimPrefix(stored, secretPrefix(savedFolder))
}

func secretPrefix(savedFolder string) string {
	secret, _, _ := strings.Cut(path.Base(path.Dir(savedFolder)), "-")
	return secret + "-"
}
