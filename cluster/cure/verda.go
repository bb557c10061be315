package cure

// Advice about what a dry run finds, and about replies from Verda that this version doesn't know.
const (
	NameImage       Cure = "In the renting settings, enter an Ubuntu image with CUDA from that list, or clear the image to have one chosen."
	UpgradeForImage Cure = "Naming an image requires this version on every machine. Upgrade the others first."
	FixRenting      Cure = "Correct this in Budget and GPUs or the Verda console."
	EnlargeVolume   Cure = "Enlarge the shared volume in the Verda console, or remove templates that you don't need."
	EnlargeDisk     Cure = "Clear the disk size in Budget and GPUs (--disk=0) to have it sized for the models."
	CheckAtVerda    Cure = "Check it in the Verda console, and delete it there if you don't need it."
	RepeatTheDryRun Cure = "Check again in a minute. If this continues, see Renting on the Plan page."
)
