package certificate

import (
	"os"
	"time"
)

// RenewalMarker exists while certbot needs port 80 to renew a certificate. Its hooks create and remove it.
const RenewalMarker = "/run/comfyume-certificate-renewal"

// maxRenewal is how long a marker counts, in case its removal was interrupted.
const maxRenewal = 15 * time.Minute

// Renewing reports whether a marker file shows that a renewal is in progress.
func Renewing(marker string) bool {
	info, err := os.Stat(marker)
	return err == nil && time.Since(info.ModTime()) < maxRenewal
}
