package takes

import "github.com/ahelme/comfyume/cluster/files"

// KindOfFile is like KindOf, but counts whatever was found to be a clip when its poster was made, such
// as an animated WebP, PNG or GIF.
func KindOfFile(f *files.File) string {
	if f.Proxies.Millis > 0 {
		return "film"
	}
	return KindOf(f.Place.Name)
}
