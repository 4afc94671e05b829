package s3server

import (
	"net/http"
	"slices"
	"strings"
)

// Refusal is an error response of S3.
type Refusal struct {
	Status        int `xml:"-"`
	Code, Message string
}

// Dialect has what one provider's S3 does differently from Amazon's.
type Dialect struct {
	// Regions may sign a request. The first is the bucket's location. Without any, all may.
	Regions []string
	// WrongRegion is the error code for any other.
	WrongRegion string
	// Service must sign a request, if it is not s3.
	Service string
	// Unsupported are the beginnings of the headers that it refuses, in lower case.
	Unsupported []string
	// EqualParts demands one size of all parts but the last, which must not be larger.
	EqualParts bool
	// MinParts is the least number of parts of a multipart upload.
	MinParts int
	// StrictDelete answers 404 for an object that does not exist.
	StrictDelete bool
	// Full answers a write beyond the quota.
	Full Refusal
}

// AWS is a general purpose bucket of Amazon S3. Source: the S3 API reference.
func AWS(region string) Dialect {
	return Dialect{Regions: []string{region}, WrongRegion: "AuthorizationHeaderMalformed"}
}

// AWSExpress is a directory bucket. Source: the S3 API reference of UploadPart and PutObject, on Content-MD5.
func AWSExpress(region string) Dialect {
	d := AWS(region)
	d.Service, d.Unsupported = "s3express", []string{"content-md5"}
	return d
}

// AWSOutposts is S3 on Outposts. Source: minio-go's signer.
func AWSOutposts(region string) Dialect {
	d := AWS(region)
	d.Service = "s3-outposts"
	return d
}

// GCS is the XML API of Google Cloud Storage, which has S3's multipart uploads (cloud.google.com/storage/docs/multipart-uploads).
// minio-go sends it no checksum headers. For a delete of a missing object, which its sources leave open, it has the stricter answer.
func GCS() Dialect {
	return Dialect{Unsupported: []string{"x-amz-checksum-", "x-amz-sdk-checksum-"}, StrictDelete: true}
}

// R2 is Cloudflare's. Sources: developers.cloudflare.com/r2/api/s3/api for the regions, iterate-ch/cyberduck#16377 for the refusal
// of others, thanos-io/objstore#84 for checksums, and the documentation of Apache OpenDAL for the size of parts.
func R2() Dialect {
	return Dialect{
		Regions: []string{"auto", "us-east-1", "wnam", "enam", "weur", "eeur", "apac", "oc"}, WrongRegion: "InvalidRegionName",
		Unsupported: []string{"x-amz-checksum-", "x-amz-sdk-checksum-"}, EqualParts: true,
	}
}

// B2 is Backblaze's. Sources: iterate-ch/cyberduck#16107 and home-assistant/core#143995 for checksums, and the tests and errors of
// its Python SDK for the number of parts and the text of a reached cap. It may accept more regions than its own.
func B2(region string) Dialect {
	d := AWS(region)
	d.Unsupported, d.MinParts = []string{"x-amz-checksum-", "x-amz-sdk-checksum-"}, 2
	d.Full = Refusal{http.StatusForbidden, "AccessDenied", "Cannot upload files, storage cap exceeded."}
	return d
}

// Ceph refuses a write beyond a quota as in pyronear/pyro-api#158.
func Ceph() Dialect { return Dialect{Full: Refusal{http.StatusForbidden, "QuotaExceeded", ""}} }

// MinIO refuses one with its ErrAdminBucketQuotaExceeded.
func MinIO() Dialect {
	return Dialect{Full: Refusal{http.StatusBadRequest, "XMinioAdminBucketQuotaExceeded", "Bucket quota exceeded"}}
}

// checkHeaders does not verify the signature, which SeaweedFS does.
func (d Dialect) checkHeaders(call string, h http.Header) *Refusal {
	for name := range h {
		if slices.ContainsFunc(d.Unsupported, func(start string) bool { return strings.HasPrefix(strings.ToLower(name), start) }) {
			return &Refusal{http.StatusBadRequest, "InvalidArgument", "Unsupported header '" + name + "' received for this API call."}
		}
	}
	scope := strings.Split(h.Get("Authorization"), "/") // KEY/DATE/REGION/SERVICE/aws4_request
	switch {
	case len(scope) < 5 || d.Service != "" && scope[3] != d.Service:
		return &Refusal{http.StatusForbidden, "SignatureDoesNotMatch", "not signed for this service"}
	case len(d.Regions) > 0 && !slices.Contains(d.Regions, scope[2]) && call != "GetBucketLocation":
		return &Refusal{http.StatusBadRequest, d.WrongRegion, "the region " + scope[2] + " is wrong"}
	}
	return nil
}

// checkParts has the minimum size of Amazon's multipart upload limits, which all dialects share.
func (d Dialect) checkParts(parts [][]byte) *Refusal {
	if len(parts) < max(d.MinParts, 1) {
		return &Refusal{http.StatusBadRequest, "InvalidRequest", "too few parts"}
	}
	for i, part := range parts {
		last := i == len(parts)-1
		switch {
		case !last && len(part) < 5<<20:
			return &Refusal{http.StatusBadRequest, "EntityTooSmall", "Your proposed upload is smaller than the minimum allowed size"}
		case d.EqualParts && (len(part) > len(parts[0]) || !last && len(part) != len(parts[0])):
			return &Refusal{http.StatusBadRequest, "InvalidPart", "All non-trailing parts must have the same length."}
		}
	}
	return nil
}
