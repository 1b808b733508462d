package supervise

import (
	"os"
	"path/filepath"
	"strings"
)

const (
	maxLog  = 1 << 20 // bytes in each of the two log files
	maxTail = 600     // bytes of output that explain a failure
)

// LogFile returns the path of a supervised client's log.
func LogFile(dir string) string { return filepath.Join(dir, logName) }

// logWriter appends to a log of limited size. It does not keep the file open, so the owner can delete it at any time.
type logWriter struct {
	dir  string
	tail []byte
}

// Write never fails: a full disk or a locked log must not stop the client.
func (l *logWriter) Write(b []byte) (int, error) {
	l.tail = append(l.tail, b...)
	l.tail = l.tail[max(0, len(l.tail)-maxTail):]
	path, mode := LogFile(l.dir), os.O_APPEND
	if info, err := os.Stat(path); err == nil && info.Size()+int64(len(b)) > maxLog {
		_ = os.Rename(path, filepath.Join(l.dir, oldLogName))
		mode = os.O_TRUNC // in case a reader prevented the renaming
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|mode, 0o600)
	if err == nil {
		_, _ = f.Write(b)
		_ = f.Close()
	}
	return len(b), nil
}

// lastWords returns the client's error message, or else the end of its output.
func (l *logWriter) lastWords() string {
	text := "\n" + strings.ToValidUTF8(string(l.tail), "")
	if _, message, ok := strings.Cut(text, "\nsheaf: "); ok {
		text = message
	}
	return strings.TrimSpace(text)
}
