//! [`macro@grpc_service`], a replacement for `#[tonic::async_trait]` that compiles several times faster.
//!
//! The methods of tonic's service traits have lifetime bounds. Inside a function with such bounds, rustc does not reuse
//! its proofs that a type is `Send` or `Sync`. A handler can reach nearly every type of a node, so repeating those
//! proofs takes about a second per method. This macro moves each body to an inherent method without bounds.

use proc_macro::TokenStream;
use quote::{format_ident, quote};
use syn::ext::IdentExt;
use syn::{Error, FnArg, ImplItem, ImplItemFn, ItemImpl, ReturnType, parse_macro_input, parse_quote};

/// Implements a service trait that tonic generated, with methods of the form `async fn(&self, request) -> Result`.
///
/// A method that records who calls it takes a further parameter, `by: &Actor`, which is the authenticated caller.
///
/// Write the type of a response stream in full, because `Self::Stream` is ambiguous in an inherent method.
#[proc_macro_attribute]
pub fn grpc_service(_arguments: TokenStream, item: TokenStream) -> TokenStream {
    let mut service = parse_macro_input!(item as ItemImpl);
    let mut handlers = Vec::new();
    for item in &mut service.items {
        let ImplItem::Fn(method) = item else { continue };
        match extract_handler(method) {
            Ok(handler) => handlers.push(handler),
            Err(error) => return error.into_compile_error().into(),
        }
    }
    let service_type = &service.self_ty;
    let expanded = quote! {
        #service
        impl #service_type { #(#handlers)* }
    };
    expanded.into()
}

/// Returns an inherent method with the body of `method`, and turns `method` into a call to it.
fn extract_handler(method: &mut ImplItemFn) -> syn::Result<ImplItemFn> {
    let ImplItemFn { attrs, sig, block, .. } = &*method;
    let inputs: Vec<_> = sig.inputs.iter().collect();
    let ([FnArg::Receiver(receiver), FnArg::Typed(request), callers @ ..], ReturnType::Type(_, result)) =
        (&inputs[..], &sig.output)
    else {
        return Err(Error::new_spanned(sig, "expected `async fn name(&self, request: Request<…>) -> Result<…>`"));
    };
    let name = &sig.ident;
    let handler_name = format_ident!("handle_{}", name.unraw());
    let request_type = &request.ty;

    let request_name = &request.pat;
    let authenticate = callers.iter().map(|caller| {
        quote! {
            let mut #request_name = #request_name;
            let #caller = &::baton_rpc::audit_actor::AuditActor::from_request(&mut #request_name)
                .map_err(::baton_rpc::status::RpcError::from)?;
        }
    });
    let statements = &block.stmts;
    let handler = parse_quote! {
        #(#attrs)*
        fn #handler_name(#receiver, #request) -> ::futures::future::BoxFuture<'_, #result> {
            Box::pin(async move { #(#authenticate)* #(#statements)* })
        }
    };
    *method = parse_quote! {
        fn #name<'service, 'call>(
            &'service self,
            request: #request_type,
        ) -> ::futures::future::BoxFuture<'call, #result>
        where
            'service: 'call,
            Self: 'call,
        {
            self.#handler_name(request)
        }
    };
    Ok(handler)
}
