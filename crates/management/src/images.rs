//! `baton.v1.ImageService`: uploads, lists and deletes images, on the leader of the system group.

use std::cmp::Reverse;

use baton_control::system::audit::AuditedCall;
use baton_journey::definitions::Definitions;
use baton_model::printable::one_line;
use baton_ports::errors::ClusterError;
use baton_ports::public_paths::IMAGES;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::method;
use baton_rpc::request::{RequestError, check_workspace, invalid_field};
use baton_rpc::status::RpcError;
use baton_storage::records::images::{self, ImageRecord};
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::image_service_client::ImageServiceClient;
use imagesize::ImageType;
use sha2::{Digest as _, Sha256};
use tonic::{Request, Response, Status};

use crate::definitions::DefinitionService;

/// Every node stores all images, so an upload beyond one of these limits is refused.
const BYTES_MAX: usize = 1 << 20;
const IMAGES_MAX: usize = 2_000;
const TOTAL_BYTES_MAX: u64 = 256 << 20;

/// A small file can describe a picture that fills the memory of a phone.
const SIDE_PIXELS_MAX: usize = 8_000;

const FILE_NAME_CHARS_MAX: usize = 100;

pub(crate) struct ImageService(pub(crate) DefinitionService);

#[baton_macros::grpc_service]
impl pb::image_service_server::ImageService for ImageService {
    async fn upload(&self, request: Request<pb::UploadImageRequest>) -> Result<Response<pb::Image>, Status> {
        self.0
            .forwarder
            .serve_on_system_leader(request, |request| self.upload_here(request), method!(ImageServiceClient::upload))
            .await
    }

    async fn list(&self, request: Request<pb::ListImagesRequest>) -> Result<Response<pb::ListImagesResponse>, Status> {
        let here = |pb::ListImagesRequest { workspace }| async move {
            let mut all = self.all(workspace).await?;
            all.sort_by_key(|image| Reverse(image.uploaded_at));
            Ok(pb::ListImagesResponse { images: all.iter().map(|image| self.to_pb(image)).collect() })
        };
        self.0.forwarder.serve_on_system_leader(request, here, method!(ImageServiceClient::list)).await
    }

    async fn delete(
        &self,
        request: Request<pb::DeleteImageRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::DeleteImageResponse>, Status> {
        self.0
            .forwarder
            .serve_on_system_leader(
                request,
                |request| self.delete_here(request, by),
                method!(ImageServiceClient::delete),
            )
            .await
    }
}

impl ImageService {
    async fn upload_here(&self, request: pb::UploadImageRequest) -> Result<pb::Image, RpcError> {
        let pb::UploadImageRequest { workspace, content, file_name } = request;
        let id = id_of(&content)?;
        if self.0.links.url.is_none() {
            return Err(ClusterError::refused(
                "recipients could not load the image: set `public.listen` and `public.url`",
            )
            .into());
        }
        self.0.check_disk()?;
        let mut writer = self.0.system.writer().await.map_err(ClusterError::unavailable)?;
        let all = self.all(workspace).await?;
        if let Some(known) = all.iter().find(|image| image.id == id) {
            return Ok(self.to_pb(known));
        }
        let image = ImageRecord {
            id,
            file_name: one_line(&file_name, FILE_NAME_CHARS_MAX),
            bytes: content.len() as u64,
            uploaded_at: self.0.clock.now(),
        };
        check_capacity(&all, &image)?;
        writer
            .write(images::writes(&image, Some(content)), writer.version())
            .await
            .map_err(ClusterError::unavailable)?;
        Ok(self.to_pb(&image))
    }

    async fn delete_here(
        &self,
        request: pb::DeleteImageRequest,
        by: &AuditActor,
    ) -> Result<pb::DeleteImageResponse, RpcError> {
        let Some(image) = self.all(request.workspace).await?.into_iter().find(|image| image.id == request.id) else {
            return Ok(pb::DeleteImageResponse { deleted: false });
        };
        if let Some(user) = document_using(&image.id, self.0.definitions.newest().current()) {
            return Err(ClusterError::refused(format!("{user} uses the image: change or delete that first")).into());
        }
        self.0
            .system
            .write_audit_entry(AuditedCall::new(format!("image delete {}", image.id), by), Vec::new())
            .await
            .map_err(ClusterError::unavailable)?;
        let mut writer = self.0.system.writer().await.map_err(ClusterError::unavailable)?;
        writer.write(images::writes(&image, None), writer.version()).await.map_err(ClusterError::unavailable)?;
        Ok(pb::DeleteImageResponse { deleted: true })
    }

    async fn all(&self, workspace: u32) -> Result<Vec<ImageRecord>, RpcError> {
        check_workspace(workspace)?;
        Ok(self.0.system.read(images::all).await.map_err(ClusterError::unavailable)?)
    }

    fn to_pb(&self, image: &ImageRecord) -> pb::Image {
        let ImageRecord { id, file_name, bytes, uploaded_at } = image.clone();
        let url = self.0.links.url.as_ref().map_or_default(|url| format!("{url}{IMAGES}{id}"));
        pb::Image { id, url, file_name, bytes, upload_time: Some(instant::to_pb(uploaded_at)) }
    }
}

/// Derives an image's id from its content. The content also determines the format, whatever the file is called.
fn id_of(content: &[u8]) -> Result<String, RequestError> {
    if content.len() > BYTES_MAX {
        return Err(invalid_field(
            "content",
            "the image is larger than 1 MiB: a width of 1,200 pixels is enough for an email",
        ));
    }
    let (extension, size) = match (imagesize::image_type(content), imagesize::blob_size(content)) {
        (Ok(ImageType::Png), Ok(size)) => ("png", size),
        (Ok(ImageType::Jpeg), Ok(size)) => ("jpeg", size),
        (Ok(ImageType::Gif), Ok(size)) => ("gif", size),
        _ => return Err(invalid_field("content", "expected a PNG, JPEG or GIF image, which all email programs show")),
    };
    if ![size.width, size.height].iter().all(|side| (1..=SIDE_PIXELS_MAX).contains(side)) {
        return Err(invalid_field(
            "content",
            format!("expected an image of 1 to {SIDE_PIXELS_MAX} pixels on each side"),
        ));
    }
    let hash = Sha256::digest(content)[..16].iter().fold(0_u128, |hash, byte| hash << 8 | u128::from(*byte));
    Ok(format!("{hash:032x}.{extension}"))
}

/// Fails if a new image would exceed the number or the total size that the cluster stores.
pub fn check_capacity(all: &[ImageRecord], new: &ImageRecord) -> Result<(), ClusterError> {
    if all.len() < IMAGES_MAX && all.iter().chain([new]).map(|image| image.bytes).sum::<u64>() <= TOTAL_BYTES_MAX {
        return Ok(());
    }
    Err(ClusterError::refused(format!(
        "a cluster stores at most {IMAGES_MAX} images with {} MiB in total: delete some, or link to an image",
        TOTAL_BYTES_MAX >> 20
    )))
}

/// A published document that shows an image.
fn document_using(id: &str, definitions: &Definitions) -> Option<String> {
    if definitions.brand.logo.as_ref().is_some_and(|url| url.contains(id)) {
        return Some("the brand".to_owned());
    }
    let user = definitions.templates.values().find(|template| {
        let texts = template.languages.values().map(|variant| &variant.content).chain([&*template.content]);
        texts.flat_map(|texts| texts.mjml.iter().chain(&texts.html)).any(|body| body.contains(id))
    });
    user.map(|template| format!("the template `{}`", template.id))
}
