package cure

// Files whose only copy is in the backup bucket.
const (
	ReconnectBucket Cure = "Add that bucket to --backup-to again, with its access keys, and restart the agent. If the bucket is permanently lost, initialise the new backup target with --abandon-files=%s."
	KeepBucket      Cure = "Keep that bucket in --backup-to, with working access keys, until the files have been brought back (turn off \"Move older files to the backup bucket\") or backed up to the new target. To give those files up, add --abandon-files=%s."
	OffloadedLost   Cure = "If you have a copy of the bucket, add it to --backup-to, and the next backup will repair the files. Otherwise, upload the originals again or delete the affected files."
)
