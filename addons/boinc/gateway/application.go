package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// application returns what is served now: the cluster's application, or else that of this node's folder, or nil.
func (s *Server) application() *formats.Application {
	if a := s.publishedApplication(); a != nil {
		return a
	}
	return s.folderApplication()
}

// published is the cluster's application, decoded.
type published struct {
	record      *state.BoincApplication
	application *formats.Application
}

func (s *Server) publishedRecord() (record *state.BoincApplication) {
	s.Node.View(func(st *state.State) { record = st.Cluster().BoincApplication })
	return record
}

func (s *Server) publishedApplication() *formats.Application {
	record := s.publishedRecord()
	if record == nil {
		return nil
	}
	if p := s.published.Load(); p != nil && p.record == record {
		return p.application
	}
	a, err := formats.DecodeList([]byte(record.List))
	if err != nil {
		s.Logger.Error("cannot read the cluster's application for BOINC; upgrade this coordinator", "error", err)
	}
	s.published.Store(&published{record, a})
	return a
}

// publishedProgram returns the blob of a program's file. The file's name contains the beginning of its digest.
func (s *Server) publishedProgram(name string) (task.Digest, bool) {
	for _, digest := range s.publishedRecord().Blobs() {
		if strings.Contains(name, "_"+digest.Short()+"_") {
			return digest, true
		}
	}
	return task.Digest{}, false
}

// APIRoutes returns the gateway's part of the JSON API, which is available even while BOINC is off.
func (s *Server) APIRoutes() answer.Routes {
	return answer.Routes{"GET " + protocol.PathBOINC: s.Forward.Fresh(answer.JSON(answer.Plain(s.applicationView)))}
}

func (s *Server) applicationView() (v protocol.BOINCApplication) {
	if a := s.application(); a != nil {
		v.List = string(a.List())
	}
	v.MovedURL, v.MovedKey = s.MovedURL(), s.origin().CodeKey
	return v
}

// CheckApplication returns the command that publishes a list, or why attached clients could not use it.
func (s *Server) CheckApplication(ctx context.Context, p *protocol.BOINCApplication) (*state.SetBoincApplication, error) {
	list, current, origin := p.List, s.application(), s.origin()
	if moving(origin) {
		return nil, protocol.Refuse(protocol.CodeConflict, "%v", errMoving)
	}
	if p.StartOver || current != nil { // the old server's key counts only for the first application
		origin.CodeKey = ""
	}
	if p.StartOver {
		current = nil
	}
	if len(list) > protocol.MaxBOINCList {
		return nil, protocol.Refuse(protocol.CodeTooLarge, "the list of programs has %d bytes; the limit is %d", len(list), protocol.MaxBOINCList)
	}
	a, err := formats.DecodeList([]byte(list))
	c := &state.SetBoincApplication{List: list, Projects: a.Projects()}
	var members []protocol.Member
	s.Node.View(func(st *state.State) {
		members = views.Members(st)
		if err == nil && !p.StartOver {
			err = checkRunningJobs(st, a)
		}
		for _, name := range c.Projects {
			if _, ok := st.ProjectByName(name); !ok { // or anybody could create it, and so own the programs
				err = fmt.Errorf("there is no project named %.100q; its owner must create it first, with: sheaf project create", name)
			}
		}
	})
	if err == nil {
		err = cmp.Or(CheckMembers(members), a.CheckReplaces(current), checkTrusted(origin, a))
	}
	if err != nil {
		return nil, protocol.Refuse(protocol.CodeInvalid, "%v", err)
	}
	for _, v := range a.Files() {
		found, err := s.measure(ctx, formats.File{Digest: v.SHA256, Blob: v.SHA256, Length: formats.WholeBlob}, access{})
		switch {
		case errors.Is(err, storage.ErrNotFound) && !errors.Is(err, storage.ErrUnavailable):
			return nil, protocol.Refuse(protocol.CodeMissingBlob, "%s has not been uploaded", v.File)
		case err != nil:
			return nil, protocol.Refuse(protocol.CodeOverloaded, "%s cannot be read now: %v", v.File, err)
		case found != module{v.Size, v.MD5} || v.IsSheaf() && !strings.Contains(v.File, "_"+v.SHA256.Short()+"_"):
			return nil, protocol.Refuse(protocol.CodeInvalid, "%s is not the program that was signed", v.File)
		}
		c.Programs = append(c.Programs, v.SHA256)
	}
	return c, nil
}

// signedFolder follows the folder of the application, so that a new version or key needs no restart.
type signedFolder struct {
	newest atomic.Pointer[formats.Application] // nil: that of the start
	due    atomic.Int64                        // the next look, in Unix seconds

	looking sync.Mutex
	listed  time.Time // when the list of newest was written
}

const lookEvery = 15 // seconds

// folderApplication returns the application of --boinc, or nil. One request at a time waits while a changed folder is checked.
func (s *Server) folderApplication() *formats.Application {
	f := &s.signed
	if s.Folder != "" && time.Now().Unix() >= f.due.Load() && f.looking.TryLock() {
		defer f.looking.Unlock()
		if err := f.look(s.Folder); err != nil {
			s.Logger.Warn("cannot use the BOINC application directory; keeping the previous version", "error", err)
		}
		f.due.Store(time.Now().Unix() + lookEvery)
	}
	return cmp.Or(f.newest.Load(), s.Application)
}

func (f *signedFolder) look(dir string) error {
	info, err := os.Stat(filepath.Join(dir, formats.ListName))
	if err != nil || info.ModTime().Equal(f.listed) {
		return err
	}
	a, err := formats.OpenApplication(context.Background(), dir) // it is read for all requests, whichever ends
	if err == nil {
		f.newest.Store(a)
		f.listed = info.ModTime()
	}
	return err
}
