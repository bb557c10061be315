package comfyui

// Arguments returns the workshop's default ComfyUI arguments followed by the administrator's,
// which override them because ComfyUI uses the last occurrence of an option.
//
// Without these defaults ComfyUI sends no live previews and rejects inputs over 100 MiB.
func Arguments(admin []string) []string {
	const maxUploadMiB = "10240" // covers the gateway's limit of 10 GB per file
	return append([]string{"--preview-method", "auto", "--max-upload-size", maxUploadMiB}, admin...)
}
